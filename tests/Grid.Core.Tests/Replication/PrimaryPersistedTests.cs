using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests writes that must reach every disk, and the disk state in the shard record.</summary>
public sealed class PrimaryPersistedTests
{
    [Fact]
    public void A_persisted_write_waits_for_every_disk_the_primarys_own_too()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b", "c");
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        long end = rig.Core.LogEnd;
        rig.Acknowledge("b", persisted: end);
        rig.Acknowledge("c", persisted: end - 1);
        rig.Persisted();
        Assert.Equal(end, rig.Core.Committed);
        Assert.True(write.IsWaiting);
        rig.Acknowledge("c", persisted: end);
        Assert.Equal(OperationStatus.Ok, write.Done.Only.Status);

        write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Acknowledge("b", persisted: end + 1);
        rig.Acknowledge("c", persisted: end + 1);
        Assert.True(write.IsWaiting);
        rig.Persisted();
        Assert.False(write.IsWaiting);
    }

    [Fact]
    public void Other_writes_neither_wait_for_a_flush_nor_cause_one()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        int asked = rig.PersistsAsked;
        Ticket replicated = rig.Do(Op.Set("k")), primary = rig.Do(WriteDurability.Primary, Op.Set("other")), read = rig.Do(WriteDurability.Persisted, Op.Get("none"));
        rig.Acknowledge("b");
        rig.Written();
        Assert.All([replicated, primary, read], ticket => Assert.Equal(BatchStatus.Ok, ticket.Done.Status));
        Assert.Equal(asked, rig.PersistsAsked);
        Assert.DoesNotContain(rig.To("b"), item => item.Head.ShouldPersist);
    }

    [Fact]
    public void The_item_with_the_write_asks_the_replica_to_flush_and_those_behind_it_do_not()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        rig.Do(Op.Set("before"));
        rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Do(Op.Set("behind"));
        Assert.Equal([false, true, false], rig.To("b", LinkItemKind.Mutations).TakeLast(3).Select(item => item.Head.ShouldPersist));
        Assert.Equal(1, rig.PersistsAsked);
    }

    [Fact]
    public void A_no_op_write_waits_until_the_data_it_read_is_on_disk()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        rig.Do(Op.Set("k"));
        rig.Acknowledge("b", persisted: rig.Core.LogEnd - 1);
        Ticket vain = rig.Do(WriteDurability.Persisted, Op.Set("k") with { Condition = WriteCondition.IfAbsent });
        Assert.True(vain.IsWaiting);

        // No mutation is in flight to carry the request, so the next heartbeat carries it.
        rig.Wait(50);
        Assert.True(rig.To("b", LinkItemKind.Heartbeat).Last().Head.ShouldPersist);
        rig.Persisted();
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.Equal(OperationStatus.ConditionFailed, vain.Done.Only.Status);
    }

    [Fact]
    public void Outside_a_turn_the_disk_releases_replies_unless_the_primary_is_about_to_leave()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.True(write.IsWaiting);
        rig.Copy.Persisted = rig.Core.LogEnd;
        Assert.True(rig.Core.TryPersisted(rig.Now));
        Assert.False(write.IsWaiting);
        Assert.Null(rig.Core.HandOver("b", rig.Now));
        Assert.False(rig.Core.TryPersisted(rig.Now));
    }

    [Fact]
    public void A_repeated_write_that_took_effect_keeps_the_promise()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        rig.Execute(Requests.Build([Op.Set("k")], number: 1, firstOperation: 1));
        rig.Acknowledge("b", persisted: rig.Core.LogEnd - 1);
        Ticket again = rig.Execute(Requests.Build([Op.Set("k")], WriteDurability.Persisted, number: 2, firstOperation: 1, repeats: true));
        Assert.True(again.IsWaiting);
        rig.Persisted();
        Assert.True(again.IsWaiting);
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.Equal(OperationStatus.Ok, again.Done.Only.Status);
    }

    [Fact]
    public void A_persisted_write_is_rejected_before_it_is_applied_if_an_in_sync_copy_has_no_disk()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        long end = rig.Core.LogEnd;
        rig.Acknowledge("b", persisted: -1);
        Result refused = rig.Do(WriteDurability.Persisted, Op.Set("k")).Done.Only;
        Assert.Equal(OperationStatus.NotOnDisk, refused.Status);
        Assert.Contains("silo b ", refused.Value);

        rig.PassTime(1);
        rig.Acknowledge("b", persisted: end);
        rig.Copy.Persisted = -1;
        refused = rig.Do(WriteDurability.Persisted, Op.Set("k")).Done.Only;
        Assert.Contains("silo a ", refused.Value);
        Assert.Equal(end, rig.Core.LogEnd);
        Assert.Equal(OperationStatus.NotFound, rig.Do(Op.Get("k")).Done.Only.Status);
    }

    [Fact]
    public void One_that_exceeds_the_replica_timeout_is_indeterminate_and_the_next_is_rejected_until_the_disk_catches_up()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        long late = rig.Core.LogEnd;
        rig.Persisted();
        rig.Acknowledge("b", persisted: late - 1);
        rig.Wait(rig.Options.ReplicaTimeoutMs - 50, "b");
        Assert.True(write.IsWaiting);
        rig.Wait(100, "b");
        Assert.Equal(BatchStatus.Indeterminate, write.Done.Status);
        Assert.Contains("b/", write.Done.Message);
        Assert.Equal(OperationStatus.NotOnDisk, rig.Do(WriteDurability.Persisted, Op.Set("k")).Done.Only.Status);
        rig.Acknowledge("b", persisted: late);
        Ticket next = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Persisted();
        rig.Acknowledge("b", persisted: late + 1);
        Assert.Equal(OperationStatus.Ok, next.Done.Only.Status);
    }

    [Theory]
    [InlineData(false, "is unreachable or catching up")]
    [InlineData(true, "the shard's record")]
    public void A_delay_that_no_disk_has_caused_is_not_blamed_on_a_disk(bool isRecordStuck, string cause)
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b", "c");
        string[] responsive = isRecordStuck ? ["b", "c", "d"] : ["b"];
        if (isRecordStuck)
        {
            rig.Do(WriteDurability.Persisted, Op.Set("k"));
            Persist(["b", "c"]);
            rig.SilosAre("a", "b", "c", "d");
            rig.Attach("d");
            rig.Acknowledge("d", persisted: 1);
            rig.RecordLands();
        }

        // The metadata store is unavailable, so no further record lands.
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        Persist(responsive);
        rig.Wait(rig.Options.ReplicaTimeoutMs + 50, responsive);
        Assert.Equal(BatchStatus.Indeterminate, write.Done.Status);
        Assert.Contains(cause, write.Done.Message);

        Ticket next = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        while (rig.Writing is not null)
            rig.RecordLands();
        rig.Wait(50, responsive);
        Assert.Equal(OperationStatus.Overloaded, next.Done.Only.Status);
        Assert.Contains(cause, next.Done.Only.Value);

        void Persist(string[] silos)
        {
            rig.Persisted();
            foreach (string silo in silos)
                rig.Acknowledge(silo, persisted: rig.Core.LogEnd);
        }
    }

    [Fact]
    public void The_record_lists_a_copy_as_on_disk_once_it_has_all_persisted_writes()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Persisted();
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        Assert.False(write.IsWaiting);

        rig.Attach("c");
        rig.Acknowledge("c", persisted: 1);
        Assert.Equal(["a", "b"], rig.Writing!.OnDisk.Select(copy => copy.Silo));
        rig.RecordLands();

        // The new member is not yet recorded as on disk. The next write waits until the record lists all members as on disk.
        write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Persisted();
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        rig.Acknowledge("c", persisted: rig.Core.LogEnd);
        Assert.True(write.IsWaiting);
        rig.Wait(50, "b", "c");
        Assert.Equal(["a", "b", "c"], rig.Writing!.OnDisk.Select(copy => copy.Silo));
        rig.RecordLands();
        Assert.False(write.IsWaiting);
    }

    [Fact]
    public void A_disk_that_fails_is_taken_out_of_the_record_unless_it_is_the_last_one()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        rig.Acknowledge("b", persisted: -1);
        rig.Wait(50);
        Assert.Equal(["a"], rig.Writing!.OnDisk.Select(copy => copy.Silo));
        rig.RecordLands();

        rig.Persisted(-1);
        rig.Wait(12_000, "b");
        Assert.Null(rig.Writing);
    }

    [Fact]
    public void Without_disks_the_record_changes_no_more_often_than_before()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        rig.Do(Op.Set("k"));
        rig.Wait(3000, "b");
        Assert.Null(rig.Writing);
        Assert.Empty(rig.Core.Record.OnDisk);
    }

    [Fact]
    public void The_end_of_the_term_leaves_a_waiting_write_unknown()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        rig.Core.StepDown("over");
        Assert.Equal(BatchStatus.Indeterminate, write.Done.Status);
    }

    [Fact]
    public void A_copy_that_came_back_from_disk_keeps_its_data_until_the_record_has_forgotten_it()
    {
        PrimaryRig rig = PrimaryRig.WithDisks("b");
        CopyName former = rig.CopyOn("b"), back = new("b2", former.CopyId);
        rig.SilosAre("a", "b2", "c");
        rig.Attach("b2", change: request => request with { Copy = back, LogEnd = 0, Applied = 0, History = [], Complete = false });
        Assert.Equal(LinkPhase.Leaving, rig.Core.Links.Single().Phase);
        rig.RecordLands();
        Assert.Equal(LinkPhase.Waiting, rig.Core.Links.Single().Phase);
    }
}
