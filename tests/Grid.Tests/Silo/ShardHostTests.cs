using Grid.Client.Local;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Silo.Requests;
using Grid.Tests.Transport;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests on which thread a shard host runs its work, and that every request receives a reply.</summary>
public sealed class ShardHostTests
{
    [Fact]
    public void A_batch_executes_inline_unless_the_shard_is_busy_or_work_is_queued_before_it()
    {
        using HostRig rig = new();
        Assert.Equal(OperationStatus.Ok, rig.Submit(Op.Set("a", "1")).Done.Only.Status);

        rig.WhileBusy(() => rig.Submit(Op.Set("a", "2")));
        HostCall read = rig.Submit(Op.Get("a"));
        Assert.Null(read.Reply);
        rig.Turns.RunAll();
        Assert.Equal("2", read.Done.Only.Value);
        Assert.Equal("2", rig.Submit(Op.Get("a")).Done.Only.Value);
    }

    [Fact]
    public void The_time_of_an_earlier_message_does_not_revive_the_lease_for_a_later_read()
    {
        using HostRig rig = new(replicas: 1);
        HostCall write = rig.Submit(Op.Set("a", "1"));
        Instant receivedAt = rig.Now;
        while (rig.Host.Primary.HoldsLease(rig.Now))
        {
            rig.NowMs += 50;
            rig.Host.Run(static (primary, _, now) => primary.Tick(now), 0);
        }

        HostCall read = new();
        rig.Host.Submit(read, Requests.Build([Op.Get("a")], committed: false).HandOver());
        rig.Acknowledge(receivedAt);

        Assert.Equal(OperationStatus.Ok, write.Done.Only.Status);
        Assert.Null(read.Reply);
        rig.Respond();
        Assert.Equal("1", read.Done.Only.Value);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_writes_of_one_scope_share_an_item_even_if_the_shard_is_busy_when_the_scope_ends(bool isBusy)
    {
        using HostRig rig = new(replicas: 1);
        int before = rig.ItemsSent;
        HostCall[] calls;
        using (FlushScope.Begin())
        {
            calls = [rig.Submit(client: 1, Op.Set("a")), rig.Submit(client: 2, Op.Set("b"))];
            Assert.Equal(before, rig.ItemsSent);
            if (isBusy)
                rig.Copy.Gate.Enter();
        }

        if (isBusy)
        {
            rig.Copy.Gate.Exit();
            rig.Turns.RunAll();
        }

        Assert.Equal(before + 1, rig.ItemsSent);
        rig.Submit(Op.Set("c"));
        Assert.Equal(before + 2, rig.ItemsSent);
        Assert.All(calls, static call => Assert.Null(call.Reply));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(100)]
    public void New_settings_apply_to_every_batch_that_is_submitted_after_them(int queued)
    {
        using HostRig rig = new();
        rig.Submit(Op.Set("first"));
        QueueBatches(rig, queued);
        rig.Host.Reconfigure(static () => new() { Replicas = 0, Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = new() { EntriesMax = 1 } } });
        HostCall call = rig.Submit(Op.Set("second"));
        rig.Turns.RunAll();
        Assert.Equal(OperationStatus.Overloaded, call.Done.Only.Status);
    }

    [Theory]
    [InlineData(64, 1)]
    [InlineData(65, 2)]
    public void Queued_batches_share_turns(int count, int turns)
    {
        using HostRig rig = new();
        int before = rig.Turns.Queued;
        HostCall[] calls = QueueBatches(rig, count);
        rig.Turns.RunAll();
        Assert.Equal(turns, rig.Turns.Queued - before);
        Assert.Equal(Enumerable.Range(1, count), calls.Select(static call => (int)call.Done.Only.Number));
    }

    [Fact]
    public void A_full_inbox_rejects_batches_as_overload()
    {
        using HostRig rig = new();
        HostCall[] calls = QueueBatches(rig, ShardInbox.MaxCount + 1);
        Assert.Null(calls[^2].Reply);
        Assert.Equal(BatchStatus.Overloaded, calls[^1].Done.Status);
    }

    [Fact]
    public void The_end_of_the_term_rejects_queued_and_later_batches_as_not_applied()
    {
        using HostRig rig = new();
        HostCall queued = QueueBatches(rig, 1)[0];
        rig.Host.Run(static (primary, _, _) => primary.StepDown("it is over"), 0);
        Assert.Equal("it is over", rig.EndReason);
        Assert.Equal(BatchStatus.NotPrimary, queued.Done.Status);
        Assert.Equal(BatchStatus.NotPrimary, rig.Submit(Op.Get("a")).Done.Status);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_step_that_throws_ends_the_term_and_leaves_its_batch_indeterminate(bool isQueued)
    {
        using HostRig rig = new();
        rig.Executing = static () => throw new InvalidOperationException("a bug");
        HostCall call = isQueued ? QueueBatches(rig, 1)[0] : rig.Submit(Op.Set("a"));
        rig.Turns.RunAll();
        Assert.Equal(BatchStatus.Indeterminate, call.Done.Status);
        Assert.Equal("a bug", rig.InternalError?.Message);
        Assert.Contains("a bug", rig.EndReason, StringComparison.Ordinal);
    }

    [Fact]
    public void A_replicated_write_and_its_acknowledgement_need_no_turn()
    {
        using HostRig rig = new(replicas: 1);
        int before = rig.Turns.Queued;
        HostCall call = rig.Submit(Op.Set("a"));
        Assert.Null(call.Reply);
        rig.Respond();
        Assert.Equal(OperationStatus.Ok, call.Done.Only.Status);
        Assert.Equal(before, rig.Turns.Queued);
    }

    [Fact]
    public void An_effect_that_needs_a_turn_is_not_overtaken_by_later_steps()
    {
        using HostRig rig = new(replicas: 1) { SendsInline = false };
        int before = rig.ItemsSent;
        rig.Submit(Op.Set("a"));
        rig.SendsInline = true;
        rig.Submit(Op.Set("b"));
        Assert.Equal(before, rig.ItemsSent);
        rig.Turns.RunAll();
        Assert.Equal(before + 2, rig.ItemsSent);
    }

    [Fact]
    public void A_caller_in_the_process_gets_a_ready_reply_directly_and_a_later_one_from_the_work_queue()
    {
        using HostRig rig = new(replicas: 1);
        LocalShards shards = new();
        shards.Add(rig.Host);
        StepQueue work = new();
        LocalChannel local = new(new InProcessShards(shards, reads: null!), work);
        Receiver receiver = new();

        local.Execute(0, Requests.Build([Op.Get("a")]), receiver);
        Assert.Equal(OperationStatus.NotFound, Assert.Single(receiver.Replies).Only.Status);
        local.Execute(0, Requests.Build([Op.Set("a")]), receiver);
        rig.Respond();
        Assert.Single(receiver.Replies);
        work.RunAll();
        Assert.Equal(OperationStatus.Ok, receiver.Replies[1].Only.Status);
    }

    /// <summary>The clock can reach a host as soon as it exists. A tick would find no live silo, and remove all replicas.</summary>
    [Fact]
    public void No_step_runs_inline_before_the_term_has_started()
    {
        using HostRig rig = new(starts: false);
        Assert.False(rig.Host.TryInline(static (_, _, _) => true, 0));

        rig.Host.Run(static (primary, _, now) => primary.Start(["a"], now), 0);
        rig.Turns.RunAll();
        Assert.True(rig.Host.TryInline(static (_, _, _) => true, 0));
    }

    [Fact]
    public void A_host_is_found_until_it_is_removed_or_replaced()
    {
        using HostRig first = new(700, starts: false), second = new(700, starts: false), other = new(3, starts: false);
        LocalShards shards = new();
        Assert.Null(shards.Find(700));
        shards.Add(first.Host);
        shards.Add(other.Host);
        shards.Add(second.Host);
        Assert.Equal([3, 700], shards.Shards());
        shards.Remove(first.Host);
        Assert.Same(second.Host, shards.Find(700));
        shards.Remove(second.Host);
        Assert.Null(shards.Find(700));
        Assert.Null(shards.Find(-1));
    }

    private static HostCall[] QueueBatches(HostRig rig, int count)
    {
        HostCall[] calls = [];
        rig.WhileBusy(() => calls = [.. Enumerable.Range(0, count).Select(_ => rig.Submit(Op.Add("n", 1)))]);
        return calls;
    }

    private sealed class Receiver : IReplyReceiver
    {
        public List<Answer> Replies { get; } = [];

        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => Replies.Add(Answer.Read(reply));

        public void OnFault(Exception fault, bool wasSent) => Assert.Fail(fault.Message);
    }
}
