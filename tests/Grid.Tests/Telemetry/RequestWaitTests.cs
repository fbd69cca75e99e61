using System.Diagnostics;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Core.Tests.Replication.Transactions;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Replication.Transactions;
using Xunit;

namespace Grid.Tests.Telemetry;

/// <summary>Tests how a primary explains its unanswered requests, and the spans that result.</summary>
[Collection(Exclusive.Name)]
public sealed class RequestWaitTests
{
    private static readonly PrimaryOptions Options = new() { Replicas = 2, LeaseMs = 1000, ReplicaTimeoutMs = 60_000 };

    [Fact]
    public void A_write_waits_only_for_the_replicas_that_have_not_acknowledged_it()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b", "c");
        Ticket write = rig.Do(Op.Set("k"));
        rig.Acknowledge("b");
        Assert.Equal([new RequestWait(WaitReason.Replica, "c")], WaitsOf(rig, write));
        rig.Acknowledge("c");
        Assert.Empty(WaitsOf(rig, write));
    }

    [Fact]
    public void A_read_waits_for_the_replica_that_grants_no_lease()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b");
        rig.CopiesGrant = false;
        rig.Wait(1100, "b");
        Ticket read = rig.Execute(Requests.Build([Op.Get("k")], committed: false));
        Assert.Equal([new RequestWait(WaitReason.Lease, "b")], WaitsOf(rig, read));
    }

    [Fact]
    public void A_persisted_write_waits_for_a_replica_and_then_for_its_disk()
    {
        PrimaryRig rig = new(Options);
        rig.Persisted();
        rig.Attach("b");
        rig.Acknowledge("b", persisted: rig.Core.LogEnd);
        while (rig.Writing is not null)
            rig.RecordLands();
        Ticket write = rig.Do(WriteDurability.Persisted, Op.Set("k"));
        Assert.Equal([new RequestWait(WaitReason.Disk, "a"), new RequestWait(WaitReason.Replica, "b")], WaitsOf(rig, write));
        rig.Persisted();
        rig.Acknowledge("b");
        Assert.Equal([new RequestWait(WaitReason.Disk, "b")], WaitsOf(rig, write));
    }

    [Fact]
    public void A_transaction_names_its_step_and_shard_and_a_write_behind_it_waits_for_the_lock()
    {
        ShardGroup shards = new();
        Ticket transfer = shards.Begin(ShardGroup.Transfer("0a", "1b"));
        Assert.Equal([new RequestWait(WaitReason.Shard, Shard: 1, Step: CallPhase.Fetching)], WaitsOf(shards[0], transfer));
        shards.DeliverExcept(TransactionMessageKind.Vote);
        Assert.Equal([new RequestWait(WaitReason.Shard, Shard: 1, Step: CallPhase.Preparing)], WaitsOf(shards[0], transfer));
        Assert.Equal([new RequestWait(WaitReason.Lock)], WaitsOf(shards[0], shards.Begin(Op.Set("0a", "1"))));
    }

    [Fact]
    public void A_wait_becomes_a_span_when_it_ends_or_has_lasted_too_long()
    {
        using RecordedTrace trace = new();
        Activity shard = Activity.Current!;
        WaitSpans spans = new(shard);
        RequestWait replica = new(WaitReason.Replica, "10.0.0.2:11111@7");
        RequestWait step = new(WaitReason.Shard, Shard: 3, Step: CallPhase.Preparing);
        spans.Update([replica], TimeSpan.FromSeconds(1));
        Assert.Empty(trace.Spans);
        spans.Update([step], TimeSpan.FromSeconds(2));
        spans.Update([step], TimeSpan.FromSeconds(6));

        Assert.Equal(["replica 10.0.0.2:11111", "shard 3 preparing"], trace.Spans.Select(ValuesOf));
        Assert.Equal([0.0, 1.0], trace.Spans.Select(span => (span.StartTimeUtc - shard.StartTimeUtc).TotalSeconds));
    }

    private static string ValuesOf(Activity span) => string.Join(' ', span.TagObjects.Select(static tag => tag.Value));

    private static RequestWait[] WaitsOf(PrimaryRig rig, Ticket ticket)
    {
        RequestWait[]? found = null;
        rig.WhenInspected = waits => found = [.. waits.Find(token => token == ticket, rig.Now).Select(static item => item.Wait)];
        rig.Wait(50);
        return Assert.IsType<RequestWait[]>(found);
    }
}
