using Grid.Client.Pipelines;
using Grid.Formats.Operations;
using Grid.Resp.Data;
using Grid.Resp.Sessions;
using Grid.Tests.Client;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests when the port's client sends its next round of batches.</summary>
public sealed class WriteRoundsTests : IWorkQueue, IDisposable
{
    private readonly Queue<IThreadPoolWorkItem> _queued = new();
    private readonly VirtualTime _time = new();
    private readonly SimulatedCluster _cluster = new(seed: 1, shards: 32);
    private readonly WriteRounds _rounds;
    private readonly ShardPipeline[] _pipelines;
    private int _queuedBehindReplies;

    public WriteRoundsTests()
    {
        _cluster.Dispatcher.Cluster.BeginOpening();
        _cluster.Run(1);
        _pipelines = _cluster.Dispatcher.Shards;
        _rounds = new WriteRounds(this, _time);
    }

    public void Dispose() => _rounds.Dispose();

    [Fact]
    public void A_small_round_delays_nothing()
    {
        Write(WriteRounds.DefaultMinShards - 1);
        Assert.True(TrySend());
        Write(1);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_large_round_delays_the_next_one_until_only_stragglers_are_left()
    {
        Write(32);
        Assert.True(TrySend());
        Write(1);
        Respond(29);
        Assert.False(TrySend());
        Respond(30);
        Assert.True(TrySend());
    }

    [Fact]
    public void Only_the_first_four_small_rounds_after_a_large_one_delay_the_next()
    {
        Write(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
        for (int round = 0; round <= 4; round++)
        {
            Write(1);
            Assert.False(TrySend());
            Respond(round == 0 ? WriteRounds.DefaultMinShards : 1);
            Assert.True(TrySend());
        }

        Write(1);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_delayed_round_is_queued_behind_the_replies_of_the_previous_one()
    {
        Write(32);
        Assert.True(TrySend());
        Write(1);
        Assert.Equal(0, _queuedBehindReplies);
        Respond(32);
        Assert.Equal(1, _queuedBehindReplies);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_round_does_not_wait_for_writes_that_it_has_not_sent()
    {
        for (int shard = WriteRounds.DefaultMinShards; shard < _pipelines.Length; shard++)
            _rounds.BeginWrite(shard);
        Write(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
        _rounds.QueueShort(_pipelines[^1]);
        Respond(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_full_round_does_not_wait()
    {
        Write(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
        Write(1);
        for (int writes = 1; writes < WriteRounds.MaxWrites; writes++)
        {
            Assert.False(TrySend());
            _rounds.BeginWrite(0);
        }

        Assert.True(TrySend());
    }

    [Fact]
    public void Each_round_that_does_not_end_delays_the_next_one_for_a_limited_time()
    {
        Write(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
        for (int round = 0; round < 3; round++)
        {
            Write(WriteRounds.DefaultMinShards);
            Assert.False(TrySend());
            AwaitTimer();
            Assert.True(TrySend());
        }
    }

    [Fact]
    public void The_timer_of_an_earlier_round_starts_over_for_the_current_one()
    {
        Write(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
        Write(WriteRounds.DefaultMinShards);
        Respond(WriteRounds.DefaultMinShards);
        Assert.True(TrySend());
        Write(1);
        AwaitTimer();
        Assert.False(TrySend());
        AwaitTimer();
        Assert.True(TrySend());
    }

    [Fact]
    public void The_sets_of_a_port_delay_the_next_round_until_they_have_replies()
    {
        using RespRig port = new();
        RespSession session = port.Connect().Session;
        RespCalls calls = new(_cluster.Dispatcher, _rounds, static () => KeyspaceRouting.Initial, static () => 0, serializer: null!);
        for (int i = 0; i < 100; i++)
        {
            byte[] key = [(byte)i];
            UnreadCall call = new(session, calls.ShardOf("default", key), key);
            calls.Send(call, new Operation { Kind = OperationKind.Set, Key = key });
        }

        Array.ForEach(_pipelines, _rounds.QueueShort);
        Assert.True(TrySend());
        Write(1);
        Assert.False(TrySend());
        _cluster.Run(100);
        Assert.True(TrySend());
    }

    void IWorkQueue.Queue(IThreadPoolWorkItem work) => _queued.Enqueue(work);

    void IWorkQueue.QueueSending(IThreadPoolWorkItem work)
    {
        _queuedBehindReplies++;
        _queued.Enqueue(work);
    }

    private void Write(int shards)
    {
        for (int shard = 0; shard < shards; shard++)
        {
            _rounds.BeginWrite(shard);
            _rounds.QueueShort(_pipelines[shard]);
        }
    }

    private void Respond(int shards)
    {
        for (int shard = 0; shard < shards; shard++)
            _rounds.EndWrite(shard);
    }

    private bool TrySend()
    {
        if (!_queued.TryDequeue(out IThreadPoolWorkItem? round))
            return false;
        round.Execute();
        Assert.Empty(_queued);
        return true;
    }

    private void AwaitTimer() => _time.AdvanceTo(_time.NowMs + (long)WriteRounds.MaxDelay.TotalMilliseconds);

    private sealed class UnreadCall(RespSession session, int shard, byte[] key) : ShardCall(session, "default", shard, key, isWrite: true)
    {
        public override void Complete(ReadOnlySpan<byte> reply) => Assert.Equal("+OK\r\n"u8, reply);
    }
}
