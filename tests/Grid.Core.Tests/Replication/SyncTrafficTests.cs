using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks that a replica gets few items while it waits for its snapshot or loads it.</summary>
public sealed class SyncTrafficTests
{
    private const int MaxPauseMs = 20_000;
    private const int ItemBytes = 8 << 10;

    private static readonly PrimaryOptions Options =
        new() { Replicas = 1, ReplicaTimeoutMs = 3000, MaxSyncPauseMs = MaxPauseMs, LoadingItemBytes = ItemBytes, Compress = false };

    [Theory]
    [InlineData(MaxPauseMs, 3)]
    [InlineData(0, 20)]
    public void A_queued_replica_gets_frequent_heartbeats_only_if_its_version_needs_them(int maxWaitMs, int heartbeats)
    {
        PrimaryRig rig = Queued(maxWaitMs);

        rig.Wait(15_000, "b");

        Assert.Equal(heartbeats, rig.To("b", LinkItemKind.Heartbeat).Count());
    }

    [Theory]
    [InlineData(MaxPauseMs, MaxPauseMs)]
    [InlineData(0, 3000)]
    public void The_primary_ends_a_silent_queued_link(int maxWaitMs, int timeoutMs)
    {
        PrimaryRig rig = Queued(maxWaitMs);
        rig.Wait(timeoutMs - 50);
        Assert.Empty(rig.Abandoned);

        rig.Wait(1100);

        Assert.Equal(["b"], rig.Abandoned);
    }

    [Fact]
    public void A_primary_rests_only_while_its_sync_lacks_nothing_but_a_permit()
    {
        PrimaryRig rig = Queued(MaxPauseMs);
        rig.Wait(100);
        Assert.False(rig.Core.Rests);
        rig.Wait(200);
        Assert.True(rig.Core.Rests);

        rig.HasPlace = true;
        rig.Wait(50);

        Assert.NotNull(rig.Snapshot);
        Assert.False(rig.Core.Rests);
    }

    [Theory]
    [InlineData(true, MaxPauseMs)]
    [InlineData(false, 3000)]
    public void A_replica_waits_quietly_only_after_the_primary_has_accepted_it(bool isAccepted, int timeoutMs)
    {
        ReplicaRig rig = new(new ReplicaOptions { ReplicaTimeoutMs = 3000, MaxSyncPauseMs = MaxPauseMs });
        rig.Core.Follow(0, rig.Now);
        if (isAccepted)
            rig.Accept();
        rig.Wait(timeoutMs - 50);
        Assert.Equal(MaxPauseMs, Assert.Single(rig.Attaches).MaxWaitMs);
        Assert.Equal(isAccepted, rig.Core.Rests);

        rig.Wait(250);

        Assert.Equal(2, rig.Attaches.Count);
    }

    [Fact]
    public void A_complete_copy_offers_itself_again_after_the_usual_timeout()
    {
        ReplicaRig rig = new ReplicaRig(new ReplicaOptions { ReplicaTimeoutMs = 3000, MaxSyncPauseMs = MaxPauseMs }).Attach();
        rig.Load(5, 3);
        rig.Wait(3200);
        rig.Accept();
        Assert.Equal(0, rig.LastAttach.MaxWaitMs);

        rig.Wait(3300);

        Assert.Equal(3, rig.Attaches.Count);
    }

    [Fact]
    public void A_loading_replica_gets_large_items_and_the_rest_when_it_has_loaded()
    {
        PrimaryRig rig = new(Options);
        rig.AttachEmpty("b");
        rig.Wait(250, "b");
        long baseOffset = rig.Snapshot!.Announcement.BaseOffset;
        for (int i = 0; i < 21; i++)
            rig.Do(Op.Set($"k{i}", new string('v', 1000)));
        SentItem[] items = [.. rig.To("b", LinkItemKind.Mutations)];
        Assert.Equal(2, items.Length);
        Assert.All(items, static item => Assert.True(item.Body.Length >= ItemBytes));

        rig.Acknowledge("b", offset: baseOffset + items.Sum(static item => item.Head.C));

        Assert.Equal(rig.Core.LogEnd - baseOffset, rig.To("b", LinkItemKind.Mutations).Sum(static item => item.Head.C));
    }

    [Fact]
    public void A_few_mutations_reach_a_loading_replica_with_a_later_write()
    {
        PrimaryRig rig = new(Options);
        rig.AttachEmpty("b");
        rig.Wait(250, "b");
        rig.Do(Op.Set("first"));
        Assert.Empty(rig.To("b", LinkItemKind.Mutations));

        rig.Wait(750, "b");
        rig.Do(Op.Set("second"));

        SentItem item = Assert.Single(rig.To("b", LinkItemKind.Mutations));
        Assert.Equal(rig.Core.LogEnd, item.Head.B + item.Head.C - 1);
    }

    private static PrimaryRig Queued(int maxWaitMs)
    {
        PrimaryRig rig = new(Options) { HasPlace = false };
        rig.Attach("b", change: request => request with { Complete = false, LogEnd = 0, History = [], MaxWaitMs = maxWaitMs });
        return rig;
    }
}
