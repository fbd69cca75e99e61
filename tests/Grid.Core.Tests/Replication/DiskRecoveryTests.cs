using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests when a shard without any in-memory copy may resume from disk.</summary>
public sealed class DiskRecoveryTests
{
    private static readonly CopyName A = new("a1", Guid.NewGuid());
    private static readonly CopyName B = new("b1", Guid.NewGuid());
    private static readonly CopyName C = new("c1", Guid.NewGuid());
    private static readonly ShardRecord Record =
        ShardRecord.Fresh(0, Guid.NewGuid(), Guid.NewGuid()).WithPrimary(A, 4, [B, C], Guid.NewGuid()) with { OnDisk = [A, B, C] };

    [Fact]
    public void Once_all_copies_are_back_the_furthest_is_adopted_alone_in_an_epoch_above_all_seen()
    {
        TakeoverPlan plan = Decide(Record, Back(A, 4, 10), Back(B, 4, 12, epochSeen: 6), Back(C, 3, 90));
        Assert.Equal((TakeoverVerdict.Adopt, new CopyName("b2", B.CopyId), 7L), (plan.Verdict, plan.Copy, plan.Epoch));
        Assert.Empty(plan.InSync);
        ShardRecord next = Record.WithPrimary(plan.Copy, plan.Epoch, plan.InSync, Guid.NewGuid());
        Assert.Equal([plan.Copy], next.OnDisk);
        Assert.Equal(plan.Copy, Decide(next, Back(plan.Copy with { Silo = "b1" }, 7, 13)).Copy);
    }

    [Fact]
    public void The_shard_waits_for_a_missing_copy_and_names_its_silo()
    {
        TakeoverPlan plan = Decide(Record, Back(A, 4, 10), Back(C, 4, 10));
        Assert.Equal((TakeoverVerdict.Unavailable, false), (plan.Verdict, plan.IsLost));
        Assert.Contains("the data of b1;", plan.Reason);
        Assert.Contains("accept-loss 0", plan.Reason);
    }

    [Fact]
    public void No_copy_from_disk_is_adopted_while_a_member_is_in_memory()
    {
        PolledCopy live = new(B, CopyState.Complete, new LogPosition(4, 5), 4, Reigns: false);
        Assert.Equal(B, Decide(Record, Back(A, 4, 10), live, Back(C, 4, 10)).Copy);

        // The silo is alive but does not respond.
        TakeoverPlan plan = TakeoverPlan.Decide(Record, [Back(A, 4, 10), Back(C, 4, 10)], ["a2", "b1", "c2"], ["a2", "b1", "c2"]);
        Assert.Equal(TakeoverVerdict.Unavailable, plan.Verdict);
        Assert.Contains("b1 has one and is alive", plan.Reason);
    }

    [Fact]
    public void A_flaw_causes_no_wait_but_only_an_intact_copy_is_adopted()
    {
        PolledCopy a = Flawed(A, 4, 10), b = Flawed(B, 4, 8);
        Assert.Equal(C.CopyId, Decide(Record, a, b, Back(C, 4, 9)).Copy.CopyId);
        TakeoverPlan plan = Decide(Record, a, b, Flawed(C, 4, 9));
        Assert.Equal((TakeoverVerdict.Unavailable, true), (plan.Verdict, plan.IsLost));
        Assert.Contains("a2: log-3 is corrupt at 17", plan.Reason);
    }

    [Fact]
    public void A_silo_without_usable_copies_is_not_awaited()
    {
        PolledCopy a = Flawed(A, 0, 0) with { State = CopyState.Empty };
        TakeoverPlan plan = Decide(Record, a, Back(B, 4, 8), Back(C, 4, 9));
        Assert.Equal((TakeoverVerdict.Adopt, C.CopyId), (plan.Verdict, plan.Copy.CopyId));

        // A complete but empty copy does not count as restored.
        Assert.Contains("the data of a1;", Decide(Record, Back(A, 0, 0) with { State = CopyState.Empty }, Back(B, 4, 8), Back(C, 4, 9)).Reason);
    }

    [Fact]
    public void Unlisted_disks_are_not_awaited_and_are_adopted_only_if_they_are_ahead_of_a_listed_one()
    {
        ShardRecord record = Record with { OnDisk = [A] };
        Assert.Equal(A.CopyId, Decide(record, Back(A, 4, 10)).Copy.CopyId);
        Assert.Equal(A.CopyId, Decide(record, Back(A, 4, 10), Back(B, 4, 10)).Copy.CopyId);
        Assert.Equal(B.CopyId, Decide(record, Back(A, 4, 10), Back(B, 4, 11)).Copy.CopyId);
        Assert.True(Decide(record with { OnDisk = [] }, Back(A, 4, 10), Back(B, 4, 10), Back(C, 4, 10)).IsLost);
    }

    [Fact]
    public void Another_copy_of_a_silo_that_is_back_counts_for_nothing()
    {
        TakeoverPlan plan = Decide(Record, Back(A, 4, 10), Back(B with { CopyId = Guid.NewGuid() }, 4, 99), Back(C, 4, 10));
        Assert.Contains("the data of b1;", plan.Reason);
    }

    [Fact]
    public void One_whose_silo_does_not_take_part_yet_is_waited_for()
    {
        TakeoverPlan plan = TakeoverPlan.Decide(Record, [Back(A, 4, 10), Back(B, 4, 12), Back(C, 4, 10)], ["a2", "b2", "c2"], ["a2", "c2"]);
        Assert.Equal((TakeoverVerdict.Unavailable, false), (plan.Verdict, plan.IsLost));
        Assert.Contains("b2", plan.Reason);
    }

    [Fact]
    public void A_loss_is_rejected_for_a_shard_that_can_recover_from_disk_and_otherwise_keeps_the_remaining_data()
    {
        Dictionary<string, PolledCopy?> answers = new() { ["a2"] = Back(A, 4, 10), ["b2"] = Back(B, 4, 12), ["c2"] = Back(C, 4, 10) };
        Assert.Contains("b2 can take over", LossPlan.Decide(Record, answers, answers.Keys).Obstacle);
        answers["c2"] = null;
        LossPlan plan = LossPlan.Decide(Record, answers, answers.Keys);
        Assert.Null(plan.Obstacle);
        Assert.Equal(B.CopyId, plan.Best!.Value.Name.CopyId);
        Assert.Equal([plan.Best.Value.Name], plan.Next(Record, plan.Best.Value.Name, Guid.NewGuid(), Guid.NewGuid()).OnDisk);
    }

    [Fact]
    public void Earlier_grants_of_a_restored_copy_are_waited_out()
    {
        ShardCopy copy = new(0, new CopyName("b2", B.CopyId), new PagePool()) { State = CopyState.Complete };
        copy.NoteRestored(new DiskOrigin(B.CopyId), leaseMs: 1000, nowMs: 50_000);
        TakeoverPlan plan = Decide(Record, Back(A, 4, 10), Back(B, 4, 12), Back(C, 4, 10));
        Assert.Equal(900, plan.WaitMs(copy, 50_100));
        copy.Dispose();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_survivor_waits_for_a_whole_lease_and_is_listed_as_on_disk_only_if_it_is_flushed(bool isFlushed)
    {
        PolledCopy survivor = Survivor(4, 13);
        TakeoverPlan plan = Decide(Record, Back(A, 4, 10), Back(B, 4, 12), Back(C, 4, 10), survivor);
        ShardRecord next = plan.Adopt(Record, Guid.NewGuid(), TimeSpan.Zero, isFlushed);
        Assert.Equal([survivor.Name], next.InSync);
        Assert.Equal(isFlushed, next.OnDisk.Contains(survivor.Name));
        Assert.NotEqual(Record.Mark, next.Mark);
        using ShardCopy copy = new(0, survivor.Name, new PagePool());
        Assert.Equal(1000, plan.WaitMs(copy, leaseMs: 1000, nowMs: 50_000));
    }

    [Fact]
    public void A_longer_copy_of_an_older_epoch_or_another_lineage_or_an_incomplete_one_is_not_adopted()
    {
        PolledCopy[] invalid = [Survivor(3, 99), Survivor(4, 99) with { Lineage = Guid.NewGuid() }, Survivor(4, 99) with { State = CopyState.Loading }];
        Assert.All(invalid, static copy => Assert.Equal("b2", Decide(Record, Back(A, 4, 10), Back(B, 4, 12), Back(C, 4, 10), copy).Silo));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_recovery_waits_for_a_silent_silo_that_could_be_a_survivor(bool isSuspended)
    {
        string[] alive = ["a2", "b2", "c2", "d1"];
        TakeoverPlan plan = TakeoverPlan.Decide(
            Record, [Back(A, 4, 10), Back(B, 4, 12), Back(C, 4, 10)], alive, isSuspended ? alive[..3] : alive, isSuspended ? ["d1"] : []);
        Assert.Equal((TakeoverVerdict.Unavailable, false), (plan.Verdict, plan.IsLost));
        Assert.Contains("d1 may have a longer copy", plan.Reason);
    }

    private static PolledCopy Survivor(long epoch, long offset) =>
        new(new CopyName("d1", Guid.NewGuid()), CopyState.Complete, new LogPosition(epoch, offset), 4, Reigns: false) { Lineage = Record.Lineage };

    private static TakeoverPlan Decide(ShardRecord record, params PolledCopy[] polled)
    {
        string[] alive = [.. polled.Select(copy => copy.Name.Silo)];
        return TakeoverPlan.Decide(record, polled, alive, alive);
    }

    /// <summary>Returns a copy that a restarted silo has restored from disk.</summary>
    private static PolledCopy Back(CopyName former, long epoch, long offset, long epochSeen = 4) => new(
        new CopyName(former.Silo.Replace('1', '2'), former.CopyId), CopyState.Complete, new LogPosition(epoch, offset), epochSeen, Reigns: false)
    { RestoredFrom = new DiskOrigin(former.CopyId), Lineage = Record.Lineage };

    /// <summary>Returns a copy that lost data on disk and is restored under a new ID.</summary>
    private static PolledCopy Flawed(CopyName former, long epoch, long offset)
    {
        PolledCopy back = Back(former, epoch, offset);
        return back with { Name = back.Name with { CopyId = Guid.NewGuid() }, RestoredFrom = new DiskOrigin(former.CopyId, "log-3 is corrupt at 17") };
    }
}
