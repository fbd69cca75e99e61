using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.OrleansProviders;
using Grid.Cluster.Tests.Server;
using Grid.Silo.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.ReplicaReads;

/// <summary>Tests reads at a silo whose copies change their roles, or are dropped and loaded again.</summary>
[Trait(Suite.Name, Suite.Extended)]
public sealed class MovingCopyTests(ZonedSilos silos) : IClassFixture<ZonedSilos>
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 16).Select(static key => $"{key}")];

    [Fact]
    public Task Reads_are_current_while_replicas_are_dropped() => UnderLoadAsync("dropped", async () =>
    {
        IGridSiloServiceClient services = silos.Reader.Services.GetRequiredService<IGridSiloServiceClient>();
        for (int shard = 0; shard < ZonedSilos.Shards; shard++)
        {
            await silos.UntilLeasedAsync();
            Assert.Null(await services.At(ZonedSilos.SiloOf(silos.Reader)).DropReplicaAsync(shard));
            await silos.UntilHealthyAsync();
        }
    });

    [Fact]
    public Task Reads_and_grain_states_are_current_while_primaries_move() => UnderLoadAsync("moved", async () =>
    {
        IGrainFactory grains = silos.Reader.Services.GetRequiredService<IGrainFactory>();
        IPlacedGrain grain = grains.GetGrain<IPlacedGrain>("account", typeof(OneStateGrain).FullName!);
        int calls = 0;
        foreach (IHost target in (IHost[])[silos.Reader, silos.Hosts[2], silos.Writer])
        {
            for (int shard = 0; shard < ZonedSilos.Shards; shard++)
                await silos.MoveAsync(shard, target);
            await Until.AnswersAsync("the grain has followed its state", async () =>
            {
                await grain.MigrateAsync();
                (int sum, SiloAddress silo) = await grain.AddAsync();
                Assert.Equal(++calls, sum);
                return silo.Equals(ZonedSilos.SiloOf(target));
            });
            if (target != silos.Reader)
                await silos.UntilLeasedAsync();
        }

        await silos.ResetPrimariesAsync();
    });

    /// <summary>Runs an action while one client writes and deletes keys, and an embedded and an external one check each change.</summary>
    private async Task UnderLoadAsync(string name, Func<Task> action)
    {
        IGrid[] grids = [EmbeddedHost.GridOf(silos.Reader), await silos.ConnectAsync(ZonedSilos.ReaderZone)];
        IKeyspace<string, int> writer = silos.Open<int>(name).Writer;
        IKeyspace<string, int>[] readers = [.. grids.Select(grid => grid.GetKeyspace<string, int>(name))];
        await writer.SetManyAsync([.. Keys.Select(static key => KeyValuePair.Create(key, 1))]);
        int[] expected = [.. Keys.Select(static _ => 1)];
        Task acting = action();
        for (int step = 2; !acting.IsCompleted; step++)
        {
            int key = step % Keys.Length;
            expected[key] = step % 3 == 0 ? 0 : step;
            await (expected[key] == 0 ? writer.DeleteAsync(Keys[key]).AsTask() : (Task)writer.SetAsync(Keys[key], step).AsTask());
            await CheckAsync();
        }

        await acting;
        await silos.UntilAnsweredAsync(CheckAsync, readers.Length * Keys.Length);

        async Task CheckAsync()
        {
            foreach (IKeyspace<string, int> reader in readers)
                Assert.Equal(expected, (await reader.GetManyAsync(Keys)).Select(static found => found.Value));
        }
    }
}
