using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Transactions;
using Xunit;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests the commit protocol across shards, with lost and repeated messages and new terms.</summary>
public sealed class CommitTests
{
    private const string FirstTransfer = "*2\r\n:-1\r\n:1\r\n";

    private readonly ShardGroup _shards = new();

    public static TheoryData<int, int> Crashes => [.. from steps in Enumerable.Range(0, 9) from shard in Enumerable.Range(0, 3) select (steps, shard)];

    [Theory]
    [InlineData("DECRBY 0a 1,INCRBY 1b 1", "Fetch Fetched Prepare Vote Commit Resolved")]
    [InlineData("SET 0a 1,SET 1b 1", "Prepare Vote Commit Resolved")]
    [InlineData("SET 0a 1,GET 1b", "Fetch Fetched Validate Validated")]
    [InlineData("GET 0a,GET 1b", "Fetch Fetched Validate Validated")]
    [InlineData("SET 0a 1,SET 1b 1,GET 2c", "Fetch Fetched Prepare Vote Validate Validated Commit Resolved")]
    [InlineData("SET 0a 1,SET 0b 1", "")]
    public void A_call_takes_only_the_rounds_that_it_needs(string commands, string messages)
    {
        Assert.StartsWith("*", _shards.Do(Batch(commands.Split(','))).Value);
        Assert.Equal(messages, string.Join(' ', _shards.Sent.Select(static envelope => envelope.Kind)));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_shard_that_is_only_read_logs_nothing()
    {
        long end = _shards[1].Core.LogEnd;
        _shards.Do(Batch("SET 0a 1", "GET 1b"));
        Assert.Equal(end, _shards[1].Core.LogEnd);
    }

    [Theory]
    [MemberData(nameof(Crashes))]
    public void A_retried_transfer_takes_effect_once_whenever_a_shard_starts_a_new_term(int steps, int shard)
    {
        Op transfer = Batch("DECRBY 0a 1", "INCRBY 1b 1", "GET 2c");
        _shards.Begin(0, [transfer], client: 7, firstOperation: 1);
        for (int step = 0; step < steps; step++)
            _shards.DeliverAt(0);
        _shards.Restart(shard);
        Ticket retry = _shards.Begin(0, [transfer], client: 7, firstOperation: 1, repeats: true);
        _shards.Wait(Participant.IntentMs + 1000);
        Assert.Equal("*3\r\n:-1\r\n:1\r\n_\r\n", retry.Done.Only.Value);
        Assert.Equal(("-1", "1"), (_shards.Get("0a"), _shards.Get("1b")));
        _shards.AssertNothingRemains();
    }

    /// <summary>A client abandons a batch after that rejection and sends a copy, so a slow read would never end.</summary>
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void The_duplicate_of_a_batch_is_rejected_only_after_its_calls_have_ended(bool waitsFirst, bool endsTerm)
    {
        if (waitsFirst)
            _shards.Begin(Transfer("0a", "2c"));
        Ticket read = _shards.Begin(0, [Op.Get("0a"), Command("MGET", "0b", "1b")], client: 7, firstOperation: 1);
        Ticket duplicate = _shards.Resend();
        _shards.Deliver(static envelope => envelope.Shard == 1);
        Assert.True(read.IsWaiting && duplicate.IsWaiting);
        if (endsTerm)
            _shards.Restart(0);
        _shards.Deliver();
        Assert.False(read.IsWaiting || duplicate.IsWaiting);
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void Each_message_can_be_lost_once()
    {
        HashSet<TransactionMessageKind> lost = [];
        List<Envelope> dropped = [];
        Ticket ticket = _shards.Begin(Batch("DECRBY 0a 1", "INCRBY 1b 1", "GET 2c"));
        _shards.Wait(5000, envelope =>
        {
            if (lost.Add(envelope.Kind))
                dropped.Add(envelope);
            return dropped.Exists(other => ReferenceEquals(other, envelope));
        });
        Assert.Equal(OperationStatus.Ok, ticket.Done.Only.Status);
        Assert.Superset(new HashSet<TransactionMessageKind> { Fetch, Fetched, Prepare, Vote, Validate, Validated, Commit, Resolved }, lost);
        Assert.Equal(("-1", "1"), (_shards.Get("0a"), _shards.Get("1b")));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_prepare_that_arrives_again_after_its_commit_is_not_applied_again()
    {
        _shards.Begin(Batch("SET 0a 1", "SET 1b 1"));
        _shards.DeliverExcept(Resolved);
        _shards.Begin(Op.Set("1b", "later"));
        _shards.InFlight.Add(_shards.Sent.Single(static envelope => envelope.Kind == Prepare));
        _shards.DeliverExcept(Resolved);
        Assert.Equal(2, _shards.Sent.Count(static envelope => envelope.Kind == Commit));
        Assert.Equal("later", _shards.Get("1b"));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_lock_outlasts_any_timeout_and_names_its_transaction()
    {
        _shards.Begin(Transfer("0a", "1b"));
        _shards.DeliverExcept(Commit);
        Ticket waiting = _shards.Begin(Op.Get("1b"));
        _shards.Wait(LockTable.MaxWaitMs + 100, static envelope => envelope.Kind == Commit);
        Assert.Equal(OperationStatus.Overloaded, waiting.Done.Only.Status);
        Assert.Contains("locked by transaction 0:1:1", waiting.Done.Only.Value);
        Assert.Equal(OperationStatus.Overloaded, _shards.Begin(Op.Set("1b")).Done.Only.Status);
        _shards.Wait(1100);
        Assert.Equal("1", _shards.Get("1b"));
    }

    [Fact]
    public void A_call_whose_participant_is_silent_fails_without_effect()
    {
        Ticket ticket = _shards.Begin(Transfer("0a", "1b"));
        _shards.Wait(LockTable.MaxWaitMs + 100, static envelope => envelope.Kind is Vote or Abort);
        Assert.Equal(OperationStatus.Overloaded, ticket.Done.Only.Status);
        Assert.Contains("shard 1 is unavailable", ticket.Done.Only.Value);
        _shards.AssertNothingRemains();
        Assert.Equal((null, null), (_shards.Get("0a"), _shards.Get("1b")));
    }

    [Fact]
    public void A_batch_runs_its_calls_concurrently_and_keeps_the_order_of_results_and_of_each_key()
    {
        Ticket ticket = _shards.Begin(0, [Transfer("0a", "1b"), Op.Set("0c"), Transfer("0d", "2e", 5), Op.Get("0a")], client: 7, firstOperation: 1);
        Assert.Equal([1, 2], _shards.InFlight.Select(static envelope => envelope.Shard));
        _shards.Deliver(static envelope => envelope.Shard == 1);
        Assert.Equal("5", _shards.Begin(Op.Get("2e")).Done.Only.Value);
        _shards.Deliver();
        Assert.Equal([FirstTransfer, null, "*2\r\n:-5\r\n:5\r\n", "-1"], ticket.Done.Results.Select(static result => result.Value));
    }

    [Fact]
    public void A_vote_and_a_commit_wait_for_the_replicas()
    {
        ShardGroup shards = new(new() { Replicas = 1 });
        for (int shard = 0; shard < 2; shard++)
            shards[shard].With("b");
        Ticket ticket = shards.Begin(Transfer("0a", "1b"));
        shards.Deliver();
        Assert.Equal(Prepare, shards.Sent[^1].Kind);
        shards[1].Acknowledge("b");
        shards.Deliver();
        Assert.Equal((Vote, true), (shards.Sent[^1].Kind, ticket.IsWaiting));
        shards[0].Acknowledge("b");
        shards.Deliver();
        Assert.Equal((Commit, FirstTransfer), (shards.Sent[^1].Kind, ticket.Done.Only.Value));
        shards[1].Wait(50);
        shards[1].Acknowledge("b");
        Assert.Equal(Resolved, shards.Sent[^1].Kind);
    }

    [Theory]
    [InlineData("tick")]
    [InlineData("read")]
    [InlineData("validation")]
    public void Applied_changes_reach_the_replica_only_when_something_needs_them(string need)
    {
        ShardGroup shards = new(new() { Replicas = 1 });
        PrimaryRig participant = shards[1].With("b");
        shards.Begin(Transfer("0a", "1b"));
        shards.Deliver();
        participant.Acknowledge("b");
        shards.Deliver();
        Assert.Equal(participant.Core.LogEnd, participant.Core.Links.Single().NextOffset);
        if (need == "tick")
            participant.Wait(50);
        else
            shards.Begin(need == "read" ? Op.Get("1b") : Batch("GET 2c", "GET 1b"));
        shards.Deliver();
        Assert.Equal(participant.Core.LogEnd + 1, participant.Core.Links.Single().NextOffset);
    }

    [Fact]
    public void A_light_tick_sends_applied_changes_to_the_replica()
    {
        ShardGroup shards = new(new() { Replicas = 1, ReplicaTimeoutMs = 3000 });
        PrimaryRig participant = shards[1].With("b");
        participant.Wait(1000, "b");
        shards.Begin(Transfer("0a", "1b"));
        shards.Deliver();
        participant.Acknowledge("b");
        shards.Deliver();
        participant.Core.AreReplicasUnread = true;
        Assert.False(participant.Core.Rests);
        Assert.True(participant.Core.TryTickLightly(participant.Now));
        Assert.Equal(participant.Core.LogEnd + 1, participant.Core.Links.Single().NextOffset);
    }

    [Fact]
    public void A_participant_with_replicas_answers_a_commit_on_its_next_tick()
    {
        ShardGroup shards = new(new() { Replicas = 1 });
        PrimaryRig participant = shards[1].With("b");
        shards.Begin(Transfer("0a", "1b"));
        shards.Deliver();
        participant.Acknowledge("b");
        shards.Deliver();
        shards.Begin(Op.Set("1c"));
        participant.Acknowledge("b");
        Assert.Equal(Commit, shards.Sent[^1].Kind);
        Assert.False(participant.Core.Transactions.IsIdle);
        participant.Wait(50);
        Assert.Equal(Resolved, shards.Sent[^1].Kind);
    }

    [Fact]
    public void A_finished_decision_is_deleted_with_the_next_one()
    {
        _shards.Do(Transfer("0a", "1b"));
        long end = _shards[0].Core.LogEnd;
        _shards.Wait(100);
        Assert.Equal(end, _shards[0].Core.LogEnd);
        _shards.Do(Transfer("0a", "1b"));
        Assert.Equal(1, _shards[0].Copy.Store.Staging!.Entries);
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_handover_lets_a_running_call_end()
    {
        ShardGroup shards = new(new() { Replicas = 1 });
        shards[0].With("b");
        Ticket ticket = shards.Begin(Batch("SET 0a 1", "GET 1b"));
        shards[0].Acknowledge("b");
        Assert.Null(shards[0].Core.HandOver("b", shards[0].Now));
        Assert.True(shards[0].Core.IsSealed);
        shards.Deliver();
        shards[0].Acknowledge("b");
        Assert.Equal((OperationStatus.Ok, true), (ticket.Done.Only.Status, shards[0].HandedOver.Single().Surrendered));
    }

    [Fact]
    public void Each_step_of_a_persisted_call_waits_for_the_disk()
    {
        for (int shard = 0; shard < 3; shard++)
        {
            _shards[shard].Persisted();
            _shards[shard].Wait(50);
            _shards[shard].RecordLands();
        }

        _shards.Begin(Op.Set("2c"));
        _shards[2].Written();
        Ticket ticket = _shards.Begin(Batch("DECRBY 0a 1", "INCRBY 1b 1", "GET 2c"), durability: WriteDurability.Persisted);
        foreach ((TransactionMessageKind last, int shard) in ((TransactionMessageKind, int)[])[(Prepare, 1), (Validate, 2), (Validated, 0), (Commit, 1)])
        {
            _shards.Deliver();
            Assert.Equal((last, last != Commit), (_shards.Sent[^1].Kind, ticket.IsWaiting));
            _shards[shard].Persisted();
        }

        Assert.Equal(Resolved, _shards.Sent[^1].Kind);
    }

    [Fact]
    public void A_call_is_rejected_if_a_participant_lacks_replicas()
    {
        ShardGroup shards = new(new() { Replicas = 1, MinInSync = 1 });
        shards[0].With("b");
        Ticket ticket = shards.Begin(Transfer("0a", "1b"), durability: WriteDurability.Primary);
        shards.Deliver();
        shards[0].Acknowledge("b");
        Assert.Equal((OperationStatus.NotEnoughReplicas, 0), (ticket.Done.Only.Status, shards[0].Copy.Store.Entries));
    }

    [Fact]
    public void A_participant_without_a_disk_rejects_a_persisted_call()
    {
        _shards[0].Persisted();
        Ticket ticket = _shards.Begin(Transfer("0a", "1b"), durability: WriteDurability.Persisted);
        _shards.Deliver();
        _shards[0].Wait(50);
        _shards[0].RecordLands();
        _shards[0].Persisted();
        Assert.Equal(OperationStatus.NotOnDisk, ticket.Done.Only.Status);
        Assert.Equal(0, _shards[0].Copy.Store.Entries);
    }

    [Fact]
    public void Calls_are_rejected_without_effect_while_the_others_hold_too_much_memory()
    {
        ShardGroup shards = new(new() { Replicas = 0, UncommittedBytesMax = 4096 });
        for (int i = 0; i < 10; i++)
            shards.Do(Op.Set($"1big{i}", new string('x', 10_000)));
        Ticket[] tickets = [.. Enumerable.Range(0, 10).Select(i => shards.Begin(Batch($"SET 0key{i} 1", $"GET 1big{i}")))];
        shards.Deliver();
        int committed = tickets.Count(static ticket => ticket.Done.Only.Status == OperationStatus.Ok);
        Assert.InRange(committed, 1, 4);
        Assert.Equal(committed, shards[0].Copy.Store.Entries);
        Assert.Contains("run fewer at a time", tickets[^1].Done.Only.Value);
        shards.AssertNothingRemains();
    }

    [Fact]
    public void A_call_whose_key_the_participant_does_not_serve_yet_is_repeated()
    {
        _shards[1].Core.ServeOnlyOwnKeys(3, static (_, _) => 2);
        Ticket ticket = _shards.Begin(Batch("SET 0a 1", "SET 1b 1"));
        _shards.Deliver();
        Assert.Equal((true, OperationStatus.NotFound), (_shards.Sent.Exists(static envelope => envelope.Kind == Misrouted), _shards.ReadDirectly("0a")));
        _shards[1].Core.ServeOnlyOwnKeys(3, static (key, _) => key[0] - '0');
        _shards.Wait(50);
        Assert.Equal((OperationStatus.Ok, "1"), (ticket.Done.Only.Status, _shards.Get("1b")));
    }

    [Fact]
    public void A_pause_holds_calls_before_they_lock_anything()
    {
        _shards[0].Core.Transactions.PauseUntilMs = _shards[0].Ms + 500;
        Ticket ticket = _shards.Begin(Transfer("0a", "1b"));
        _shards.Wait(400);
        Assert.Equal((0, OperationStatus.NotFound), (_shards[0].Core.Transactions.InFlight, _shards.ReadDirectly("1b")));
        _shards.Wait(200);
        Assert.Equal((FirstTransfer, 1), (ticket.Done.Only.Value, _shards[0].Core.Transactions.Decided));
    }
}
