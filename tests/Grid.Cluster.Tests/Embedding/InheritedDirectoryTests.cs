using System.Collections.Concurrent;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.GrainDirectory;
using Orleans.Runtime.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests the rollout of a release that adds a default grain directory.</summary>
public sealed class InheritedDirectoryTests
{
    private readonly SharedDirectory _directory = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_instance_of_a_rollout_uses_the_directory_of_the_first(bool firstHasOwn)
    {
        using IHost first = await StartAsync(firstHasOwn, seed: null);
        using IHost second = await StartAsync(hasOwn: true, first);
        await AssertSameActivationsAsync(first, second);
        await first.StopAsync(Token);

        using IHost third = await StartAsync(hasOwn: true, second);
        await AssertSameActivationsAsync(second, third);

        Assert.Equal(firstHasOwn, !_directory.Addresses.IsEmpty);
        await third.StopAsync(Token);
        await second.StopAsync(Token);
    }

    private static Task AssertSameActivationsAsync(IHost one, IHost other) => Task.WhenAll(Enumerable.Range(0, 20).Select(async _ =>
    {
        Guid key = Guid.NewGuid();
        Assert.Equal(await LocateAsync(one, key), await LocateAsync(other, key));
    }));

    private static Task<SiloAddress> LocateAsync(IHost caller, Guid key) =>
        caller.Services.GetRequiredService<IGrainFactory>().GetGrain<ILocatedGrain>(key).GetSiloAsync();

    private async Task<IHost> StartAsync(bool hasOwn, IHost? seed)
    {
        List<string> settings = ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", EmbeddedHost.LongTimeout];
        if (seed is not null)
            settings.Add($"ConnectionStrings:grid={seed.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.Endpoint}");
        IHost host = EmbeddedHost.Build(
            builder =>
            {
                if (hasOwn)
                    builder.Services.AddGrainDirectory(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, (_, _) => _directory);
                builder.AddGrid();
            },
            [.. settings]);
        await host.StartAsync(Token);
        return host;
    }

    private sealed class SharedDirectory : IGrainDirectory
    {
        public ConcurrentDictionary<GrainId, GrainAddress> Addresses { get; } = new();

        public Task<GrainAddress?> Register(GrainAddress address) =>
            Task.FromResult<GrainAddress?>(Addresses.GetOrAdd(address.GrainId, address));

        public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult(Addresses.GetValueOrDefault(grainId));

        public Task Unregister(GrainAddress address) => Task.FromResult(Addresses.TryRemove(KeyValuePair.Create(address.GrainId, address)));

        public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
    }
}
