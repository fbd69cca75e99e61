using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.CommandStream;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Silo;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Tests which mutations a primary compresses with a silo's settings, and what it reports about them.</summary>
public sealed class LinkCompressionTests
{
    /// <summary>Shrinks only as a reference to an earlier write.</summary>
    private static readonly string Value = new Random(1).GetHexString(300);

    [Theory]
    [InlineData(false, false, CompressionEffort.Adaptive, true)]
    [InlineData(true, true, CompressionEffort.Adaptive, true)]
    [InlineData(true, false, CompressionEffort.Full, true)]
    [InlineData(true, false, CompressionEffort.Adaptive, false)]
    public void Each_small_write_is_sent_at_once_and_refers_to_earlier_ones_unless_it_stays_within_a_zone(
        bool isShared, bool isCrossZone, CompressionEffort effort, bool isPacked)
    {
        PrimaryRig rig = new(Options(effort));
        Attach(rig, "b", isShared, isCrossZone);
        Write(rig);

        SentItem item = Write(rig).Single();

        Assert.Equal(isPacked ? LinkItemKind.PackedMutations : LinkItemKind.Mutations, item.Head.Kind);
        Assert.Equal(isPacked, item.Body.Length < Value.Length / 4);
        Assert.Equal(!isPacked, rig.Core.ViewLinks().Single().IsBulkOnly);
        string resync = rig.Events.Single(static one => one.What == PrimaryEvent.PartialResync).Details;
        Assert.EndsWith(isPacked ? "lz4" : "lz4 for bulk writes", resync, StringComparison.Ordinal);
    }

    [Fact]
    public void A_replica_in_another_zone_that_cannot_decode_gets_plain_items()
    {
        PrimaryRig rig = new(Options());
        rig.Attach("b", ReplicaCapabilities.None, static request => request with { IsCrossZone = true });

        Assert.Equal(LinkItemKind.Mutations, Write(rig).Single().Head.Kind);
    }

    [Fact]
    public void Status_and_metrics_count_plain_and_compressed_mutations_once()
    {
        PrimaryRig rig = new(Options());
        Attach(rig, "b", isShared: true, isCrossZone: false);
        long first = rig.Core.LogEnd + 1;
        SentItem plain = Write(rig).Single();
        rig.Wait(100, "b");
        Assert.Equal(plain.Body.Length, rig.MutationBytes.Wire);
        SentItem packed = Write(rig, new string('x', 20_000)).Single();
        (long, long) expected = (rig.Copy.Log.BytesFrom(first), plain.Body.Length + packed.Body.Length);

        LinkView link = rig.Core.ViewLinks().Single();
        rig.SilosAre("a");

        Assert.Equal(LinkItemKind.PackedMutations, packed.Head.Kind);
        Assert.Equal(expected, (link.RawBytes, link.WireBytes));
        Assert.Equal(expected, rig.MutationBytes);
    }

    [Fact]
    public void A_link_beyond_the_memory_budget_sends_small_writes_plain_until_another_link_ends()
    {
        PrimaryRig rig = new(Options() with { HistoryBudget = new(HistoryBudget.CostOf(VcsCodec.Lz4)) });
        Attach(rig, "b", isShared: true, isCrossZone: true);
        Attach(rig, "c", isShared: true, isCrossZone: true);
        Assert.Equal([LinkItemKind.PackedMutations, LinkItemKind.Mutations], Write(rig).Select(static item => item.Head.Kind));

        rig.SilosAre("a", "c");
        rig.Wait(100, "c");

        Assert.Equal(LinkItemKind.PackedMutations, Write(rig).Single().Head.Kind);
    }

    [Fact]
    public void A_link_that_stops_compressing_small_writes_returns_its_memory_once()
    {
        HistoryBudget budget = new(HistoryBudget.CostOf(VcsCodec.Lz4));
        PrimaryRig rig = new(Options(CompressionEffort.Full) with { HistoryBudget = budget });
        Attach(rig, "b", isShared: true, isCrossZone: false);
        Assert.False(budget.TryReserve(VcsCodec.Lz4));

        rig.Core.Reconfigure(Options() with { HistoryBudget = budget }, rig.Now);
        rig.Wait(100, "b");

        Assert.Equal(LinkItemKind.Mutations, Write(rig).Single().Head.Kind);
        Assert.True(budget.TryReserve(VcsCodec.Lz4));
        rig.SilosAre("a");
        Assert.False(budget.TryReserve(VcsCodec.Lz4));
    }

    private static PrimaryOptions Options(CompressionEffort effort = CompressionEffort.Adaptive) =>
        new GridOptions { Replicas = 2, CompressionEffort = effort }.ToPrimaryOptions() with { HistoryBudget = null };

    private static void Attach(PrimaryRig rig, string silo, bool isShared, bool isCrossZone) =>
        rig.Attach(silo, change: request => request with { AcceptsSharedLink = isShared, IsCrossZone = isCrossZone });

    private static SentItem[] Write(PrimaryRig rig, string? value = null)
    {
        rig.Sent.Clear();
        rig.Do(Op.Set("key", value ?? Value));
        return [.. rig.Sent.Where(static item => item.Body.Length > 0).OrderBy(static item => item.Silo, StringComparer.Ordinal)];
    }
}
