using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks that a sync window waits, within its limit, for the replicas that are known to be coming, and for no others.</summary>
public sealed class CohortWaitTests
{
    private const int MaxWaitMs = 5000;

    private static readonly PrimaryOptions Options = new() { Replicas = 2, ClosesCompleteWindow = true, MaxCohortWaitMs = MaxWaitMs };

    [Fact]
    public void A_silo_that_is_still_joining_shares_the_snapshot()
    {
        PrimaryRig rig = WithJoiningSilo(Options);
        rig.AttachEmpty("b");
        rig.Wait(MaxWaitMs / 2, "b");
        rig.SilosAre("a", "b", "c");
        rig.Core.Targets.IsSiloJoining = false;
        rig.Wait(MaxWaitMs / 4, "b");
        Assert.Null(rig.Snapshot);

        rig.AttachEmpty("c");

        Assert.Equal(["b", "c"], rig.Snapshot!.Members.Select(static member => member.Silo));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_wait_ends_at_its_limit(bool hasJoined)
    {
        PrimaryRig rig = WithJoiningSilo(Options);
        if (hasJoined)
            rig.SilosAre("a", "b", "c");
        rig.AttachEmpty("b");
        rig.Wait(MaxWaitMs - 50, "b");
        Assert.Null(rig.Snapshot);
        Assert.False(rig.WantsPlace || rig.HoldsPlace);

        rig.Wait(50, "b");

        Assert.Equal("b", Assert.Single(rig.Snapshot!.Members).Silo);
    }

    [Theory]
    [InlineData("no other silo is joining")]
    [InlineData("the shard needs no other replica")]
    [InlineData("writes need the replica")]
    [InlineData("the only copy is draining")]
    [InlineData("the cohort is full")]
    public void The_snapshot_starts_at_once_if(string reason)
    {
        PrimaryRig rig = WithJoiningSilo(reason switch
        {
            "the shard needs no other replica" => Options with { Replicas = 1 },
            "writes need the replica" => Options with { MinInSync = 1 },
            "the cohort is full" => Options with { MaxCohort = 1 },
            _ => Options,
        });
        if (reason == "no other silo is joining")
            rig.Core.Targets.IsSiloJoining = false;
        if (reason == "the only copy is draining")
            rig.Core.Avoid(["a"]);

        rig.AttachEmpty("b");

        Assert.NotNull(rig.Snapshot);
    }

    [Fact]
    public void A_member_that_is_silent_and_blocks_writes_does_not_delay_its_replacement()
    {
        PrimaryRig rig = new PrimaryRig(Options with { MinInSync = 1 }, others: ["b", "c"]).With("b");
        rig.Wait(2 * Options.ReplicaTimeoutMs);
        Assert.Contains(rig.Core.Record.Members, static member => member.Silo == "b");

        rig.AttachEmpty("c");
        rig.Wait(Options.SyncWindowMs, "c");

        Assert.NotNull(rig.Snapshot);
    }

    [Fact]
    public void A_window_that_begins_to_wait_gives_up_its_permit()
    {
        PrimaryRig rig = new(Options, others: "b") { HasPlace = false };
        rig.AttachEmpty("b");
        Assert.True(rig.WantsPlace);

        rig.Core.Targets.IsSiloJoining = true;
        rig.HasPlace = true;
        rig.Acknowledge("b", offset: -1);

        Assert.Null(rig.Snapshot);
        Assert.False(rig.WantsPlace || rig.HoldsPlace);
    }

    private static PrimaryRig WithJoiningSilo(PrimaryOptions options)
    {
        PrimaryRig rig = new(options, others: "b");
        rig.Core.Targets.IsSiloJoining = true;
        return rig;
    }
}
