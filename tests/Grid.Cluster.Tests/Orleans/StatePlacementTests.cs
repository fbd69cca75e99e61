using System.Text;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Embedding;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Requests;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime.Placement;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>Tests where grains are activated. The first silo makes the calls, and shard N has its primary on silo N mod 3.</summary>
public sealed class StatePlacementTests(PlacementSilos silos) : IClassFixture<PlacementSilos>
{
    [Theory]
    [InlineData("one-state", "account", "orleans:Default")]
    [InlineData("two-states", "savings", "orleans:vault")]
    public async Task A_grain_is_activated_on_the_silo_with_the_primary_of_its_state(string type, string state, string keyspace)
    {
        for (int shard = 0; shard < PlacementSilos.Shards; shard++)
        {
            GrainId grain = NewGrainIn(shard, type, state);
            Assert.Equal((1, silos.SiloOf(shard % 3)), await GrainOf(grain).AddAsync());
            Assert.True(await EmbeddedHost.GridOf(silos.Hosts[0]).GetKeyspace(keyspace)
                .ExistsAsync(KeyOf(grain, state), cancellationToken: TestContext.Current.CancellationToken));
        }
    }

    [Fact]
    public async Task A_hash_tag_in_the_key_selects_the_silo_for_all_states()
    {
        foreach (string tag in (string[])["a", "b", "c", "d", "e", "f"])
        {
            SiloAddress expected = silos.SiloOf(ShardHash.Shard(Encoding.UTF8.GetBytes(tag), PlacementSilos.Shards) % 3);
            Assert.Equal(expected, await PlaceAsync(GrainId.Create("one-state", $"{{{tag}}}")));
            Assert.Equal(expected, await PlaceAsync(GrainId.Create("two-states", $"{{{tag}}}")));
        }
    }

    [Fact]
    public async Task A_hint_takes_precedence()
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, silos.SiloOf(2));
        Assert.Equal(silos.SiloOf(2), await PlaceAsync(NewGrainIn(shard: 1)));
    }

    [Fact]
    public async Task A_filter_takes_precedence() => Assert.Equal(silos.SiloOf(0), await PlaceAsync(NewGrainIn(shard: 1, "filtered")));

    [Fact]
    public async Task A_state_in_another_storage_has_the_default_placement_and_one_warning()
    {
        Assert.Equal(silos.SiloOf(0), await PlaceAsync(NewGrainIn(shard: 1, "in-memory")));
        Assert.Equal(silos.SiloOf(0), await PlaceAsync(NewGrainIn(shard: 2, "in-memory")));
        Assert.Single(silos.Log, static line => line.Contains("'memory' is not a grain storage on the grid", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_overloaded_silo_is_avoided_until_it_recovers()
    {
        LoadSheddingOptions limits = ServiceOf<IOptions<LoadSheddingOptions>>(1).Value;
        limits.CpuThreshold = -1;
        limits.MemoryThreshold = -1;
        limits.LoadSheddingEnabled = true;
        try
        {
            await UntilPlacedOnAsync(0);
            Assert.Equal(silos.SiloOf(2), await PlaceAsync(NewGrainIn(shard: 2)));
        }
        finally
        {
            limits.LoadSheddingEnabled = false;
        }

        await UntilPlacedOnAsync(1);
    }

    /// <summary>A real drain soon moves the primary, so the first silo only receives a report of one. Its next poll corrects that.</summary>
    [Fact]
    public async Task A_draining_silo_is_avoided_while_it_still_has_the_primary()
    {
        string silo = silos.SiloOf(1).ToParsableString();
        SiloFactsCache reports = ServiceOf<SiloFactsCache>(0);
        await Until.AnswersAsync("the draining silo is avoided", async () =>
        {
            reports.Note(reports.Of(silo) with { Draining = true });
            return silos.SiloOf(0).Equals(await PlaceAsync(NewGrainIn(shard: 1))) && ServiceOf<PrimaryMap>(0).SiloOf(1) == silo;
        });
        await UntilPlacedOnAsync(1);
    }

    [Fact]
    public async Task An_activation_stays_when_the_primary_moves_and_follows_it_when_it_migrates()
    {
        IPlacedGrain grain = GrainOf(NewGrainIn(shard: 4));
        Assert.Equal((1, silos.SiloOf(1)), await grain.AddAsync());
        await silos.MoveAsync(4, silos.SiloOf(2));
        try
        {
            Assert.Equal((2, silos.SiloOf(1)), await grain.AddAsync());
            Assert.Equal(silos.SiloOf(2), await PlaceAsync(NewGrainIn(shard: 4)));

            await grain.MigrateAsync();
            int sum = 2;
            await Until.AnswersAsync("the grain has migrated", async () =>
            {
                (int Sum, SiloAddress Silo) added = await grain.AddAsync();
                Assert.Equal(++sum, added.Sum);
                return added.Silo.Equals(silos.SiloOf(2));
            });
        }
        finally
        {
            await silos.MoveAsync(4, silos.SiloOf(1));
        }
    }

    private static byte[] KeyOf(GrainId grain, string state) => Encoding.UTF8.GetBytes($"{grain}/{state}");

    private static GrainId NewGrainIn(int shard, string type = "one-state", string state = "account")
    {
        while (true)
        {
            GrainId grain = GrainId.Create(type, Guid.NewGuid().ToString("N"));
            if (ShardHash.Shard(KeyOf(grain, state), PlacementSilos.Shards) == shard)
                return grain;
        }
    }

    private T ServiceOf<T>(int host)
        where T : notnull => silos.Hosts[host].Services.GetRequiredService<T>();

    private IPlacedGrain GrainOf(GrainId grain) => ServiceOf<IGrainFactory>(0).GetGrain<IPlacedGrain>(grain);

    private async Task<SiloAddress> PlaceAsync(GrainId grain) => (await GrainOf(grain).AddAsync()).Silo;

    private Task UntilPlacedOnAsync(int host) => Until.AnswersAsync(
        $"grains of shard 1 are placed on silo {host}", async () => silos.SiloOf(host).Equals(await PlaceAsync(NewGrainIn(shard: 1))));
}
