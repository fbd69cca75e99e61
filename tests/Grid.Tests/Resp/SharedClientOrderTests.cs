using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Data;
using Grid.Resp.Sessions;
using Grid.Tests.Client;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that the connections of a port, which share one client, neither delay nor fail each other's unrelated calls.</summary>
public sealed class SharedClientOrderTests : IDisposable
{
    private const string Succeeded = "$0\r\n\r\n";

    private readonly SimulatedCluster _cluster = new(seed: 1, shards: 1);
    private readonly RespRig _rig = new();
    private readonly RespCalls _calls;
    private readonly RespSession _first;
    private readonly RespSession _second;

    public SharedClientOrderTests()
    {
        _calls = new RespCalls(_cluster.Dispatcher, static () => KeyspaceRouting.Initial, static () => 1000, new SimClient.NoSerializer());
        _first = _rig.Connect().Session;
        _second = _rig.Connect().Session;
        Send(new Call(_first, "start", isWrite: true), OperationScope.Key);
        _cluster.Run(500);
    }

    private FakeShard Shard => _cluster.Shards[0];

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_call_is_retried_although_a_later_one_of_another_connection_was_answered(bool isEarlierWide, bool isLaterWide)
    {
        Call earlier = SendUnanswered(new Call(_first, "a", isWrite: true), isEarlierWide ? OperationScope.Shard : OperationScope.Key);
        Call later = Send(new Call(_second, "b", isWrite: true), isLaterWide ? OperationScope.Shard : OperationScope.Key);
        Assert.Equal(Succeeded, later.Reply);
        FailOver();
        Assert.Equal(Succeeded, earlier.Reply);
    }

    [Fact]
    public void A_call_is_not_retried_after_a_later_script_of_its_own_connection()
    {
        Call earlier = SendUnanswered(new Call(_first, "a", isWrite: true), OperationScope.Key);
        Send(new Call(_first, "b", isWrite: true), OperationScope.Shard);
        FailOver();
        Assert.StartsWith("-TRYAGAIN", earlier.Reply, StringComparison.Ordinal);
    }

    [Fact]
    public void A_read_on_several_shards_is_retried_as_independent()
    {
        Call earlier = SendUnanswered(new Call(_first, "a", isWrite: false, isIndependent: true), OperationScope.Key);
        Send(new Call(_first, "a", isWrite: false), OperationScope.Key);
        FailOver();
        Assert.Equal(Succeeded, earlier.Reply);
        Assert.True(new OperationReader(_cluster.Arrived[^1], 1).TryRead(out Operation retry));
        Assert.Equal(OperationScope.Independent, retry.Scope);
    }

    [Fact]
    public void A_script_that_waits_for_replicas_delays_only_the_reads_of_its_key()
    {
        Shard.LacksReplicas = true;
        Send(new Call(_first, "a", isWrite: true), OperationScope.Shard);
        Assert.Equal(Succeeded, Send(new Call(_second, "b", isWrite: false), OperationScope.Key).Reply);
        Assert.Null(Send(new Call(_second, "a", isWrite: false), OperationScope.Key).Reply);
    }

    [Fact]
    public void The_batch_after_a_rejection_acknowledges_all_earlier_ones()
    {
        SendUnanswered(new Call(_first, "a", isWrite: true), OperationScope.Key);
        Shard.LacksReplicas = true;
        Send(new Call(_first, "b", isWrite: true), OperationScope.Shard);
        int arrived = _cluster.Arrived.Count;
        Send(new Call(_second, "c", isWrite: true), OperationScope.Key);
        Assert.Equal(arrived, _cluster.Arrived.Count);
    }

    /// <summary>Like a transaction that is still running, the call has no effect and gets no reply.</summary>
    private Call SendUnanswered(Call call, OperationScope scope)
    {
        Shard.LacksReplicas = true;
        Shard.DropsReplies = true;
        Send(call, scope);
        Shard.LacksReplicas = false;
        Shard.DropsReplies = false;
        return call;
    }

    private Call Send(Call call, OperationScope scope)
    {
        _calls.Send(call, new Operation
        {
            Kind = call.IsWrite ? OperationKind.WriteCommand : OperationKind.ReadCommand,
            Key = Encoding.ASCII.GetBytes(call.Key),
            Value = CommandRig.Encode("GRID.CALL", "p", call.Key, call.IsWrite ? $"k {call.Key} 1" : ""),
            Scope = scope,
        });
        _cluster.Run(20);
        return call;
    }

    private void FailOver()
    {
        Shard.ChangeEpoch(1);
        _cluster.Run(2000);
    }

    private sealed class Call(RespSession session, string key, bool isWrite, bool isIndependent = false)
        : ShardCall(session, "k", 0, Encoding.ASCII.GetBytes(key), isWrite)
    {
        public string Key => key;

        public string? Reply { get; private set; }

        public override bool IsIndependent => isIndependent;

        public override void Complete(ReadOnlySpan<byte> reply) => Reply = Encoding.ASCII.GetString(reply);
    }
}
