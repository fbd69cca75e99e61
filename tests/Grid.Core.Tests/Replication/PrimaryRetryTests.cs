using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Sessions;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that a retried command keeps its order on all its keys, and finds its reply however large other replies are.</summary>
public sealed class PrimaryRetryTests
{
    private static readonly string Large = new('x', 3000);

    private readonly PrimaryRig _rig = new(new PrimaryOptions
    {
        Replicas = 0,
        MaxSessionReplyBytes = 2000,
        ShardReplyBytesTarget = 5000,
        MaxShardReplyBytes = 10_000,
    });

    private readonly Dictionary<ulong, long> _batches = [];

    [Theory]
    [InlineData("LPOP b", "LMOVE a b LEFT LEFT", OperationStatus.Overtaken)]
    [InlineData("LMOVE a b LEFT LEFT", "RPUSH b y", OperationStatus.Overtaken)]
    [InlineData("LMOVE a b LEFT LEFT", "LMOVE c b LEFT LEFT", OperationStatus.Overtaken)]
    [InlineData("SADD only-read x", "SUNIONSTORE union set only-read", OperationStatus.Overtaken)]
    [InlineData("SUNIONSTORE union set only-read", "SADD only-read x", OperationStatus.Overtaken)]
    [InlineData("LPOP c", "LMOVE a b LEFT LEFT", OperationStatus.Ok)]
    [InlineData("LMOVE a b LEFT LEFT", "LMOVE c d LEFT LEFT", OperationStatus.Ok)]
    public void A_retry_is_overtaken_only_by_a_later_command_that_shares_a_key(string earlier, string later, OperationStatus expected)
    {
        _rig.Do(Write("RPUSH a x"), Write("RPUSH c x"), Write("SADD set x"));
        Assert.Equal(OperationStatus.Ok, Send(Write(later), operation: 2).Only.Status);
        long end = _rig.Core.LogEnd;
        Assert.Equal(expected, Send(Write(earlier), operation: 1, repeats: true).Only.Status);
        Assert.Equal(expected == OperationStatus.Ok, _rig.Core.LogEnd > end);
    }

    [Fact]
    public void A_retried_command_on_several_keys_returns_its_original_reply()
    {
        _rig.Do(Op.Set("a"), Op.Set("b"));
        Assert.Equal(":2\r\n", Send(Write("DEL a b"), operation: 1).Only.Value);
        Assert.Equal(":2\r\n", Send(Write("DEL a b"), operation: 1, repeats: true).Only.Value);
    }

    [Fact]
    public void The_filter_of_other_keys_has_a_fixed_format()
    {
        Assert.Equal(0x8000_0000_0000_000EUL, unchecked((ulong)OtherKeys.Of(1 | (2 << 11) | (65 << 22))));
        Assert.Equal(0xBFFF_FFFF_FFFF_FFFFUL, unchecked((ulong)OtherKeys.All));
        Assert.All([0, 7, ShortReply.None, ShortReply.Of("+OK\r\n"u8), -1L << 62], static result => Assert.False(OtherKeys.IsFilter(result)));
    }

    [Fact]
    public void A_large_reply_drops_no_other_and_holds_back_the_next_batch_until_it_is_settled()
    {
        _rig.Do(Write($"RPUSH queue small {Large} next"));
        Send(Write("LPOP queue"), operation: 1);
        Send(Write("LPOP queue"), operation: 2);
        Answer early = _rig.Execute(Requests.Build([Write("LPOP queue")], number: 3, acknowledgedBelow: 1, firstOperation: 3, settledBelow: 1)).Done;
        Assert.Equal(BatchStatus.Overloaded, early.Status);

        Assert.Equal("$5\r\nsmall\r\n", Send(Write("LPOP queue"), operation: 1, repeats: true).Only.Value);
        Assert.Equal("$4\r\nnext\r\n", Send(Write("LPOP queue"), operation: 3, settledBelow: 3).Only.Value);
        Assert.Equal(10, _rig.Copy.Sessions.ReplyBytes);
    }

    [Fact]
    public void A_full_shard_rejects_a_large_reply_and_keeps_those_of_other_clients()
    {
        FillWithReplies();
        long end = _rig.Core.LogEnd;
        Assert.Equal(OperationStatus.Overloaded, Send(Write("LPOP queue"), operation: 1, client: 4).Only.Status);
        Assert.Equal(end, _rig.Core.LogEnd);
        for (ulong client = 1; client <= 3; client++)
            Assert.Contains(Large, Send(Write("LPOP queue"), operation: 1, repeats: true, client: client).Only.Value, StringComparison.Ordinal);

        // A client's next reply replaces the one that it has settled.
        Assert.Equal(OperationStatus.Ok, Send(Write("LPOP queue"), operation: 2, settledBelow: 2, client: 3).Only.Status);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Replies_are_dropped_when_their_client_has_settled_them_or_has_gone(bool isSettled)
    {
        FillWithReplies();
        if (isSettled)
            Send(Op.Get("any"), operation: 2, settledBelow: 2, client: 1);
        else
            _rig.PassTime(_rig.Options.ClientIdleMs);
        Assert.Equal(OperationStatus.Ok, Send(Write("LPOP queue"), operation: 1, client: 4).Only.Status);
        Assert.Equal(isSettled ? 3 : 1, _rig.Copy.Sessions.Count);
    }

    private static Op Write(string command) =>
        new(OperationKind.WriteCommand, command.Split(' ')[1]) { Encoded = CommandRig.Encode(command.Split(' ')) };

    private void FillWithReplies()
    {
        _rig.Do(Write($"RPUSH queue {Large} {Large} {Large} {Large}"));
        for (ulong client = 1; client <= 3; client++)
            Send(Write("LPOP queue"), operation: 1, client: client);
    }

    private Answer Send(Op request, long operation, long settledBelow = 1, bool repeats = false, ulong client = 7)
    {
        long batch = _batches[client] = _batches.GetValueOrDefault(client) + 1;
        return _rig.Execute(Requests.Build(
            [request], client: client, number: batch, acknowledgedBelow: batch, firstOperation: operation, settledBelow: settledBelow, repeats: repeats)).Done;
    }
}
