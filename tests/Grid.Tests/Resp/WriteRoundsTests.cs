using Grid.Client.Pipelines;
using Grid.Resp.Data;
using Grid.Tests.Client;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests when the port's client sends its next round of batches.</summary>
public sealed class WriteRoundsTests : IWorkQueue, IDisposable
{
    private readonly Queue<IThreadPoolWorkItem> _queued = new();
    private readonly VirtualTime _time = new();
    private readonly WriteRounds _rounds;
    private readonly ShardPipeline[] _pipelines;

    public WriteRoundsTests()
    {
        SimulatedCluster cluster = new(seed: 1, shards: 32);
        cluster.Dispatcher.Cluster.BeginOpening();
        cluster.Run(1);
        _pipelines = cluster.Dispatcher.Shards;
        _rounds = new WriteRounds(this, _time);
    }

    public void Dispose() => _rounds.Dispose();

    [Fact]
    public void A_small_round_delays_nothing()
    {
        Write(WriteRounds.MinShards - 1);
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
    public void A_round_does_not_wait_for_writes_that_it_has_not_sent()
    {
        for (int shard = WriteRounds.MinShards; shard < _pipelines.Length; shard++)
            _rounds.BeginWrite(shard);
        Write(WriteRounds.MinShards);
        Assert.True(TrySend());
        _rounds.QueueShort(_pipelines[^1]);
        Respond(WriteRounds.MinShards);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_full_round_does_not_wait()
    {
        Write(WriteRounds.MinShards);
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
        Write(WriteRounds.MinShards);
        Assert.True(TrySend());
        for (int round = 0; round < 3; round++)
        {
            Write(WriteRounds.MinShards);
            Assert.False(TrySend());
            AwaitTimer();
            Assert.True(TrySend());
        }
    }

    [Fact]
    public void The_timer_of_an_earlier_round_starts_over_for_the_current_one()
    {
        Write(WriteRounds.MinShards);
        Assert.True(TrySend());
        Write(WriteRounds.MinShards);
        Respond(WriteRounds.MinShards);
        Assert.True(TrySend());
        Write(1);
        AwaitTimer();
        Assert.False(TrySend());
        AwaitTimer();
        Assert.True(TrySend());
    }

    void IWorkQueue.Queue(IThreadPoolWorkItem work) => _queued.Enqueue(work);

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
}
