using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Replication.Replica;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests which links are affected, and at what cost, when a setting changes on one of three silos.</summary>
[Collection(ChangedSettings.Name)]
public sealed class SettingChangeTests(ChangedSilos silos)
{
    private const int Shards = ChangedSilos.Shards;

    /// <summary>With every shard on every silo, there are links from the silo, to the silo, and between the other silos.</summary>
    [Fact]
    public async Task Compression_changed_at_one_silo_concerns_the_links_that_end_there_by_partial_resync_and_no_other()
    {
        GridCluster cluster = silos.Cluster;

        // A link that timed out on a slow machine would look like one that the change affected.
        await silos.ChangeAsync(static options => options.ReplicaTimeoutMs = 20_000);
        InProcessSiloHandle changed = cluster.PrimaryOf(0), other = cluster.ReplicasOf(0)[0];

        // Placement is random. If all primaries were on one silo, every link would start there.
        await cluster.HandOverAsync(shard: 1, receiver: other, asks: other);
        await cluster.UntilHealthyAsync(ChangedSilos.Copies);

        // Once all copies have acknowledged a write, each of them is following.
        await WriteAsync(cluster, "first");
        Link[] before = Links(cluster);
        Assert.True(before.Any(link => link.From == changed) && before.Any(link => link.To == changed) && before.Any(link => !link.EndsAt(changed)), $"Not every kind of link is there:\n{Text(before)}");
        Assert.All(before, link => Assert.True(link.Packed, Text(before)));
        long full = cluster.Counters.Syncs("full", "completed"), partial = cluster.Counters.Syncs("partial", "completed"), ended = Ended(cluster);
        GridSettings settings = silos.Cluster.SettingsOf(changed);

        Assert.Empty(settings.Change(options => options.Compression = ReplicationCompression.None));
        await Until.TrueAsync(() => Links(cluster).All(link => link.Follows && link.Packed != link.EndsAt(changed)), () => Text(Links(cluster)));
        await WriteAsync(cluster, "second");
        Link[] off = Links(cluster);
        AssertOnlyConcerned(before, off, changed);

        Assert.Empty(settings.Change(options => options.Compression = ReplicationCompression.Lz4));
        await Until.TrueAsync(() => Links(cluster).All(link => link.Follows && link.Packed), () => Text(Links(cluster)));
        await WriteAsync(cluster, "third");
        AssertOnlyConcerned(off, Links(cluster), changed);

        await cluster.UntilHealthyAsync(copies: 3);
        await cluster.UntilDigestsAreEqualAsync(copies: 3);
        int concerned = before.Count(link => link.EndsAt(changed));

        // The silo's replicas reattach, and its primaries end their links without waiting for the peers to notice the change.
        Assert.Equal(2 * before.Count(link => link.From == changed), Ended(cluster) - ended);
        Assert.Equal(full, cluster.Counters.Syncs("full", "completed"));
        Assert.True(cluster.Counters.Syncs("partial", "completed") - partial >= 2 * concerned, $"{concerned} links are concerned\n{cluster.Counters}");
    }

    /// <summary>Asserts that the silo's links reattached with the same copies, and that no other link changed.</summary>
    private static void AssertOnlyConcerned(Link[] before, Link[] after, InProcessSiloHandle changed)
    {
        Assert.Equal(before.Select(link => (link.Shard, link.From, link.To, link.Copy)), after.Select(link => (link.Shard, link.From, link.To, link.Copy)));
        foreach ((Link was, Link present) in before.Zip(after))
            Assert.True(present.Attach > was.Attach == was.EndsAt(changed), $"{was} became {present} by a change at {changed.SiloAddress}");
    }

    private static long Ended(GridCluster cluster) => cluster.Counters["grid.replication.links.ended", "settings_changed"];

    private static Link[] Links(GridCluster cluster) =>
    [
        .. from shard in Enumerable.Range(0, Shards)
           let primary = cluster.PrimaryOf(shard)
           from silo in cluster.ReplicasOf(shard)
           let replica = cluster.ServicesOf(silo).GetRequiredService<CopyHost>().Find(shard)?.Replica
           where replica is not null
           select new Link(shard, primary, silo, replica.Copy.Name.CopyId, replica.AttachNumber, replica.Phase == ReplicaPhase.Following, replica.Traits.HasFlag(LinkTraits.PackedCommands)),
    ];

    private static string Text(Link[] links) => string.Join("\n", links.Select(link => link.ToString()));

    private static async Task WriteAsync(GridCluster cluster, string value)
    {
        RawClient client = new(cluster.Client, Shards);
        string padded = value.PadRight(800, '.');
        for (int key = 0; key < 10 * Shards; key++)
            Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), await client.SetAsync(key, padded));
    }

    private sealed record Link(int Shard, InProcessSiloHandle From, InProcessSiloHandle To, Guid Copy, long Attach, bool Follows, bool Packed)
    {
        public bool EndsAt(InProcessSiloHandle silo) => From == silo || To == silo;

        public override string ToString() => $"shard {Shard}, {From.SiloAddress} to {To.SiloAddress}: attach {Attach}, {(Follows ? "follows" : "does not follow")}, {(Packed ? "packed" : "plain")}";
    }
}
