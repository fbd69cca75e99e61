using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Sessions;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests when sessions end, and that ending one never lets an operation take effect twice.</summary>
public sealed class SessionExpiryTests
{
    private const int SweepsMs = 15_000;

    private readonly SessionBudget _budget = new(heapBytes: 4 << 20);
    private readonly SessionRig _rig;

    public SessionExpiryTests() => _rig = new SessionRig(_budget);

    [Fact]
    public void A_retry_gets_its_result_during_the_lifetime_and_is_indeterminate_after_it()
    {
        _rig.Increment(client: 1, operation: 1);
        _rig.Primary.Wait(_budget.LifetimeMs - 1);
        Assert.Equal(1, _rig.Increment(client: 1, operation: 1, repeats: true).Number);

        _rig.Primary.Wait(SweepsMs);
        Assert.Equal(0, _budget.RecordBytes);
        Assert.Equal(OperationStatus.SessionExpired, _rig.Increment(client: 1, operation: 1, repeats: true).Status);
        Assert.Equal("1", _rig.Primary.Do(Op.Get("n")).Done.Only.Value);
    }

    [Fact]
    public void An_idle_client_can_retry_its_next_write_after_a_failover_however_many_others_have_closed()
    {
        _budget.MaxMarkerBytes = 0;
        _rig.Increment(client: 1, operation: 1);
        _rig.Primary.Wait(_budget.LifetimeMs + SweepsMs);
        for (ulong client = 2; client < 500; client++)
        {
            _rig.Send(client, first: 1, repeats: false, Op.Set("k"));
            _rig.Close(client);
            _rig.Primary.Wait(50);
        }

        Assert.Equal(SessionBudget.MinMarkers, _rig.Sessions.Count);
        _rig.FailOverTo(_rig.Primary.Copy);
        Assert.Equal(2, _rig.Increment(client: 1, operation: 2, repeats: true).Number);
        Assert.Equal(2, _rig.Increment(client: 1, operation: 2, repeats: true).Number);
        Assert.Equal(OperationStatus.SessionExpired, _rig.Increment(client: 2, operation: 1, repeats: true).Status);
    }

    [Fact]
    public void Neither_a_pause_nor_a_change_of_the_wall_clock_ends_a_session()
    {
        _rig.Increment(client: 1, operation: 1);
        _rig.Primary.Wait(SweepsMs);
        _rig.Primary.WallAheadMs = 86_400_000;
        _rig.Primary.PassTime(10L * _budget.LifetimeMs);
        _rig.Primary.Wait(SweepsMs);
        Assert.Equal(1, _rig.Increment(client: 1, operation: 1, repeats: true).Number);
    }

    [Fact]
    public void A_first_attempt_that_arrives_a_lifetime_after_its_retry_is_not_applied()
    {
        _rig.Increment(client: 1, operation: 1, repeats: true);
        _rig.Primary.Wait(_budget.LifetimeMs + SweepsMs);
        _rig.Primary.Execute(Requests.Build([Op.Add("n", 1)], client: 1, number: 1, firstOperation: 1, settledBelow: 1));
        Assert.Equal(2, _rig.Increment(client: 1, operation: 2).Number);
    }

    [Fact]
    public void One_notice_ends_the_sessions_of_a_client_in_all_copies_of_the_silo()
    {
        SessionRig late = new(_budget);
        _rig.RunJob(client: 1);
        _rig.Increment(client: 2, operation: 1);
        ulong digest = _rig.Sessions.Freeze().DigestWithoutRecords();
        _rig.Close(client: 1);
        _rig.Primary.Wait(50);
        Assert.Equal(1, _rig.Sessions.Entries);
        Assert.Equal(digest, _rig.Sessions.Freeze().DigestWithoutRecords());
        Assert.Equal(OperationStatus.SessionExpired, _rig.Increment(client: 1, operation: 1000, repeats: true).Status);

        late.Primary.Wait(50);
        late.RunJob(client: 1);
        late.Primary.Wait(SweepsMs);
        Assert.Equal(0, late.Sessions.RecordBytes);
    }

    [Fact]
    public void A_result_that_is_logged_twice_is_recorded_once()
    {
        SessionTable table = new();
        ClientSession session = table.Open(id: 0, client: 1, floor: 1, offset: 1);
        table.Record(session, new AppliedOperation(Number: 5, Version: 2, 0, 0, 0), floor: 1);
        table.Record(session, new AppliedOperation(Number: 5, Version: 3, 0, 0, 0), floor: 1);
        Assert.Equal(1, table.Entries);
    }

    [Fact]
    public void The_closing_notice_keeps_its_bytes() => Assert.Equal(
        "01010100030000000807060504030201" + new string('0', 48) + "E80300000000000000000000000000000000000000000010",
        Convert.ToHexString(ClosingNotice.Create(shard: 3, client: 0x0102030405060708).Span));

    [Fact]
    public void Killed_clients_stay_within_the_budget_of_the_silo_and_displace_neither_a_small_session_nor_a_pop()
    {
        SessionRig[] shards = [_rig, new(_budget), new(_budget), new(_budget)];
        _budget.MaxMarkerBytes = 0;
        _rig.Increment(client: 1, operation: 1);
        Pop(client: 2, "job");
        for (ulong client = 3; client < 80; client++)
        {
            Array.ForEach(shards, shard => shard.RunJob(client));
            Array.ForEach(shards, static shard => shard.Primary.Wait(500));
            Assert.Equal(shards.Sum(static shard => shard.Sessions.RecordBytes), _budget.RecordBytes);
            Assert.InRange(_budget.RecordBytes, 1, _budget.MaxRecordBytes + (shards.Length * (32 << 10)));
        }

        Assert.Equal(1, _rig.Increment(client: 1, operation: 1, repeats: true).Number);
        Assert.Equal(OperationStatus.Ok, Pop(client: 2, element: null).Status);
        Array.ForEach(shards, shard => shard.Primary.Wait(_budget.LifetimeMs + SweepsMs));
        Assert.Equal(0, _budget.RecordBytes);
        Assert.All(shards, static shard => Assert.Equal(SessionBudget.MinMarkers, shard.Sessions.Count));
        Array.ForEach(shards, static shard => shard.Primary.Copy.Dispose());
        Assert.Equal(0, _budget.MarkerBytes);
    }

    [Fact]
    public void Replies_that_fill_the_budget_are_kept_for_the_short_lifetime_and_further_pops_are_rejected()
    {
        string large = new('x', (int)_budget.MaxRecordBytes);
        Assert.Equal(OperationStatus.Ok, Pop(client: 1, large).Status);
        Assert.Equal(OperationStatus.Overloaded, Pop(client: 2, large).Status);
        _rig.Primary.Wait(_budget.ShortLifetimeMs - 1);
        Assert.Equal(OperationStatus.Ok, Pop(client: 1, element: null).Status);

        _rig.Primary.Wait(SweepsMs);
        Assert.Equal(OperationStatus.Ok, Pop(client: 3, large).Status);
    }

    [Fact]
    public void Results_without_effect_share_one_budget_and_end_with_the_term()
    {
        SessionRig[] shards = [_rig, new(_budget), new(_budget), new(_budget)];
        foreach (SessionRig shard in shards)
        {
            shard.Primary.Do(Op.Set("k", new string('x', 100_000)));
            shard.Send(client: 1, first: 1, repeats: false, Op.Get("k"));
        }

        Assert.InRange(_budget.ResultBytes, 100_000, _budget.MaxResultBytes);
        Array.ForEach(shards, static shard => shard.Primary.Core.StepDown("the test has ended"));
        Assert.Equal(0, _budget.ResultBytes);
    }

    /// <summary>Pushes and pops an element. Without one, looks up the client's earlier pop.</summary>
    private Result Pop(ulong client, string? element)
    {
        Op pop = new(OperationKind.WriteCommand, "queue") { Encoded = CommandRig.Encode("BLPOP", "queue", "0") };
        if (element is null)
            return _rig.Send(client, first: 1, repeats: true, pop with { Flags = OperationFlags.OnlyLookUp }).Only;
        _rig.Primary.Do(pop with { Encoded = CommandRig.Encode("RPUSH", "queue", element) });
        return _rig.Send(client, first: 1, repeats: false, pop).Only;
    }
}
