using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the retry of an operation that changed nothing, after a later write of its client has changed its keys.</summary>
public sealed class OvertakenRetryTests
{
    private const ulong Client = (5UL << 39) | 7;

    private static readonly Dictionary<string, Op[]> Pairs = new()
    {
        ["get"] = [Op.Get("text"), Op.Set("text", "new")],
        ["peek"] = [new Op(OperationKind.Peek, "text"), Op.Expire("text", 50_000)],
        ["missing keyspace"] = [Op.Get("k") with { Keyspace = "new" }, Op.Set("k") with { Keyspace = "new" }],
        ["delete"] = [Op.Delete("k"), Op.Add("k", 1)],
        ["condition"] = [Op.Set("text") with { Condition = WriteCondition.IfAbsent }, Op.Delete("text")],
        ["not a number"] = [Op.Add("text", 1), Op.Set("text", "1")],
        ["wrong type"] = [Op.Get("set"), Op.Set("set")],
        ["clear"] = [Op.Get("text"), Op.Clear()],
        ["read command"] = [Read("SMEMBERS set"), Write("SADD set new")],
        ["write command"] = [Write("SADD set old"), Write("SREM set old")],
        ["error"] = [Write("LPUSH text x"), Write("DEL text")],
        ["empty pop"] = [Write("LPOP list"), Write("RPUSH list x")],
        ["second key of the read"] = [Read("MGET k text"), Op.Set("text", "new")],
        ["second key of the write"] = [Op.Get("k"), Write("RENAME text k")],
    };

    private PrimaryRig _rig = new(new PrimaryOptions { Replicas = 1 });
    private long _batch;

    public OvertakenRetryTests() => Send(1, [Op.Set("text", "old"), Write("SADD set old")]);

    public static MatrixTheoryData<string, bool> Cases => new(Pairs.Keys, [false, true]);

    [Theory]
    [MemberData(nameof(Cases))]
    public void A_new_primary_returns_the_original_result(string pair, bool sharesBatch)
    {
        Op[] operations = Pairs[pair];
        Result first = Send(10, sharesBatch ? operations : operations[..1]).Results[0];
        if (!sharesBatch)
            Send(11, operations[1..]);
        ShardCopy replica = PrimaryRig.NewCopy("b");
        MutationApplier.Apply(replica.Store, replica.Sessions, _rig.Copy.Log.Read(1, int.MaxValue));
        Assert.Equal(_rig.Copy.Sessions.Digest(), replica.Sessions.Digest());

        FailOver();
        long end = _rig.Core.LogEnd;
        Result again = Send(10, operations, repeats: true).Results[0];
        Assert.Equal(first with { Bytes = again.Bytes }, again);
        Assert.Equal(end, _rig.Core.LogEnd);
    }

    [Fact]
    public void Only_an_unsettled_result_of_the_written_key_is_logged()
    {
        long end = _rig.Core.LogEnd;
        Send(10, [Op.Get("text"), Write("SADD set old"), Write("SADD set old"), Op.Set("other")]);
        Send(14, [Op.Set("text")], settledBelow: 14);
        Assert.Equal(end + 2, _rig.Core.LogEnd);
    }

    [Fact]
    public void An_operation_stays_before_a_logged_one_that_shares_its_key()
    {
        Op[] operations = [Op.Get("text"), Read("MGET text k"), Op.Set("k")];
        Send(10, operations);
        _rig.Do(Op.Set("text", "of another client"));
        FailOver();
        Assert.Equal("old", Send(10, operations, repeats: true).Results[0].Value);
        Assert.Equal(OperationStatus.Overtaken, Send(9, [Op.Set("text")], repeats: true).Only.Status);
    }

    [Fact]
    public void The_result_of_the_latest_execution_counts()
    {
        Send(10, [Op.Get("text")]);
        _rig.Do(Op.Set("text", "newer"));
        Send(10, [Op.Get("text"), Op.Delete("text")], repeats: true);
        Assert.Equal("newer", Send(10, [Op.Get("text")], repeats: true).Only.Value);
    }

    /// <summary>Version 0.4.0 would answer a record in the client's own session with <see cref="OperationStatus.Ok"/>.</summary>
    [Fact]
    public void A_result_has_a_fixed_format_in_a_session_of_its_own()
    {
        Send(10, Pairs["delete"]);
        Assert.False(_rig.Copy.Sessions.Find(Client)!.TryFind(10, out _));
        Assert.Equal([1, 0], _rig.Copy.Sessions.Find(0x7F_FFFF_FFF8)!.Replies!.Find(10));
    }

    [Theory]
    [InlineData(100_000, OperationStatus.Ok)]
    [InlineData(RetainedResults.MaxClientBytes, OperationStatus.Overtaken)]
    public void Large_results_are_limited_and_released(int bytes, OperationStatus expected)
    {
        _rig.Do(Op.Set("text", new string('x', bytes)));
        Send(10, Pairs["get"]);
        Assert.Equal(expected, Send(10, Pairs["get"], repeats: true).Results[0].Status);
        _rig.Wait(_rig.Options.ClientIdleMs + 2000);
        Assert.Equal(0, _rig.Copy.Sessions.ReplyBytes);
        Assert.True(_rig.Copy.Sessions.EvictedUpTo < Client);
    }

    [Theory]
    [InlineData("text", true)]
    [InlineData("k", false)]
    public void A_read_is_not_answered_before_an_earlier_read_of_its_key(string key, bool waits)
    {
        _rig.With("b");
        Assert.Null(Start(2, 10, [Op.Get("text"), Op.Set("other")]).Answer);
        Assert.Equal(waits, Start(3, 12, [Op.Get(key)]).Answer is null);

        Ticket Start(long batch, long first, Op[] operations) => _rig.Execute(
            Requests.Build(operations, client: Client, number: batch, acknowledgedBelow: 2, firstOperation: first, settledBelow: 10));
    }

    private static Op Write(string command) =>
        new(OperationKind.WriteCommand, command.Split(' ')[1]) { Encoded = CommandRig.Encode(command.Split(' ')) };

    private static Op Read(string command) => Write(command) with { Kind = OperationKind.ReadCommand };

    private Answer Send(long first, Op[] operations, bool repeats = false, long settledBelow = 1) => _rig.Execute(Requests.Build(
        operations, client: Client, number: ++_batch, epoch: _rig.Core.Epoch, acknowledgedBelow: _batch, firstOperation: first,
        settledBelow: settledBelow, repeats: repeats)).Done;

    private void FailOver()
    {
        _batch = 0;
        _rig = new PrimaryRig(copy: _rig.Copy, record: _rig.Core.Record.WithPrimary(_rig.Copy.Name, 2, [], Guid.NewGuid()));
    }
}
