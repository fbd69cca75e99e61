using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests how a replicated write waits for one operating system, and what happens when disks are slow or fail.</summary>
public sealed class DiskGateTests
{
    [Fact]
    public void A_write_waits_until_the_operating_system_of_the_primary_has_it()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        Ticket write = rig.Do(Op.Set("k"));
        Assert.Equal(1, rig.AppendsAsked);
        rig.Acknowledge("b");
        Assert.True(write.IsWaiting);
        Assert.Equal(OperationStatus.Ok, rig.Do(Op.Get("k")).Done.Only.Status);
        rig.Written();
        Assert.Equal(OperationStatus.Ok, write.Done.Only.Status);
    }

    [Fact]
    public void A_write_without_effect_waits_for_the_write_that_it_has_found()
    {
        PrimaryRig rig = PrimaryRig.WithDisks();
        rig.Do(Op.Set("k"));
        rig.Written();
        rig.Do(Op.Delete("k"));
        Ticket repeated = rig.Do(Op.Delete("k"));
        Assert.True(repeated.IsWaiting);
        rig.Written();
        Assert.Equal(OperationStatus.NotFound, repeated.Done.Only.Status);
    }

    [Fact]
    public void A_write_with_primary_durability_waits_for_no_disk_even_if_all_have_failed()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        rig.Persisted(-1);
        rig.Acknowledge("b", persisted: -1);
        Assert.Equal(OperationStatus.Ok, rig.Do(WriteDurability.Primary, Op.Set("k")).Done.Only.Status);
        Assert.Equal(0, rig.AppendsAsked);
    }

    [Fact]
    public void Flushes_that_never_end_delay_no_write_and_change_no_record()
    {
        PrimaryRig rig = PrimaryRig.WithDisks();
        for (int second = 0; second < 30; second++)
        {
            Ticket write = rig.Do(Op.Set("k"));
            rig.Written();
            Assert.Equal(OperationStatus.Ok, write.Done.Only.Status);
            rig.Wait(1000);
        }

        Assert.Null(rig.Writing);
    }

    [Fact]
    public void A_replica_stands_in_while_the_journal_of_the_primary_is_late()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        Ticket first = rig.Do(Op.Set("k"));
        rig.Acknowledge("b");
        rig.Wait(100, "b");
        Assert.Contains(rig.To("b", LinkItemKind.Heartbeat), static item => item.Head.ShouldPersist);
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.Equal(OperationStatus.Ok, first.Done.Only.Status);

        // The next write does not wait for the primary's journal to be late again.
        rig.Do(Op.Set("k"));
        Assert.True(rig.To("b", LinkItemKind.Mutations).Last().Head.ShouldPersist);
        rig.Acknowledge("b");
        rig.Written();
        rig.Wait(1100, "b");
        rig.Do(Op.Set("k"));
        Assert.False(rig.To("b", LinkItemKind.Mutations).Last().Head.ShouldPersist);
    }

    [Fact]
    public void A_replica_stands_in_at_once_for_a_failed_disk()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        rig.Persisted(-1);
        Ticket write = rig.Do(Op.Set("k"));
        Assert.True(rig.To("b", LinkItemKind.Mutations).Last().Head.ShouldPersist);
        rig.Acknowledge("b");
        Assert.True(write.IsWaiting);
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.Equal(OperationStatus.Ok, write.Done.Only.Status);
    }

    [Fact]
    public void A_write_is_rejected_before_it_is_applied_while_no_disk_works()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        long end = rig.Core.LogEnd;
        rig.Persisted(-1);
        rig.Acknowledge("b", persisted: -1);
        Result refused = rig.Do(Op.Set("k")).Done.Only;
        Assert.Equal(OperationStatus.NotOnDisk, refused.Status);
        Assert.Contains("free space in Grid:DataDirectory", refused.Value);
        Assert.Equal(end, rig.Core.LogEnd);

        rig.Persisted();
        Assert.True(rig.Do(Op.Set("k")).IsWaiting);
    }

    [Fact]
    public void A_write_that_no_disk_takes_in_time_is_indeterminate_and_the_next_is_rejected_until_one_catches_up()
    {
        PrimaryRig rig = PrimaryRig.WithDisks();
        Ticket write = rig.Do(Op.Set("k"));
        rig.Wait(rig.Options.ReplicaTimeoutMs + 50);
        Assert.Equal(BatchStatus.Indeterminate, write.Done.Status);
        Assert.Equal(OperationStatus.NotOnDisk, rig.Do(Op.Set("k")).Done.Only.Status);

        rig.Written();
        Ticket next = rig.Do(Op.Set("k"));
        rig.Written();
        Assert.Equal(OperationStatus.Ok, next.Done.Only.Status);
    }

    [Fact]
    public void A_member_leaves_only_after_another_disk_has_the_writes_for_which_it_stood_in()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b", "c");
        rig.Persisted(-1);
        Ticket write = rig.Do(Op.Set("k"));
        rig.Acknowledge("c");
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.False(write.IsWaiting);

        rig.SilosAre("a", "c");
        Assert.Null(rig.Writing);
        rig.Acknowledge("c", persisted: rig.Core.LogEnd);
        rig.Wait(50, "c");
        Assert.Equal(["c"], rig.Writing!.OnDisk.Select(static copy => copy.Silo));
    }

    [Fact]
    public void The_record_lists_no_disk_if_none_gets_the_writes_of_a_lost_member_in_time()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b", "c");
        rig.Do(Op.Set("k"));
        rig.Acknowledge("c");
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        rig.SilosAre("a", "c");
        rig.Wait(rig.Options.ReplicaTimeoutMs + 50, "c");
        Assert.Equal(["a", "c"], rig.Writing!.InSync.Select(static copy => copy.Silo));
        Assert.Empty(rig.Writing.OnDisk);
    }

    [Fact]
    public void A_shard_that_was_never_written_answers_without_a_disk()
    {
        ShardCopy copy = new(0, new CopyName("a", Guid.NewGuid()), new PagePool()) { State = CopyState.Complete, HasDataDirectory = true };
        copy.Persisted = 0;
        ShardRecord record = ShardRecord.Fresh(0, copy.Lineage, Guid.NewGuid()).WithFirstPrimary(copy.Name, 1, copy.Lineage, Guid.NewGuid());
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 }, copy, record);
        Assert.Equal(OperationStatus.NotFound, rig.Do(Op.Delete("k")).Done.Only.Status);
    }

    [Fact]
    public void The_end_of_the_term_leaves_a_write_at_the_gate_unknown()
    {
        PrimaryRig rig = PrimaryRig.WithDisks();
        Ticket write = rig.Do(Op.Set("k"));
        rig.Core.StepDown("over");
        Assert.Equal(BatchStatus.Indeterminate, write.Done.Status);
    }
}
