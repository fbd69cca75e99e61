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
    private readonly ShardPipeline _pipeline;

    public WriteRoundsTests()
    {
        SimulatedCluster cluster = new(seed: 1);
        cluster.Dispatcher.Cluster.BeginOpening();
        cluster.Run(1);
        _pipeline = cluster.Dispatcher.Shards[0];
        _rounds = new WriteRounds(this, _time);
    }

    public void Dispose() => _rounds.Dispose();

    [Fact]
    public void A_small_round_delays_nothing()
    {
        Start(WriteRounds.MinWrites - 1);
        Assert.True(TrySend());
        Start(1);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_large_round_delays_the_next_one_until_only_stragglers_are_left()
    {
        WriteRounds.Round[] writes = Start(32);
        Assert.True(TrySend());
        Start(1);
        Array.ForEach(writes[..29], _rounds.EndWrite);
        Assert.False(TrySend());
        _rounds.EndWrite(writes[29]);
        Assert.True(TrySend());
    }

    [Fact]
    public void A_full_round_does_not_wait()
    {
        Start(WriteRounds.MinWrites);
        Assert.True(TrySend());
        Start(WriteRounds.MaxWrites - 1);
        Assert.False(TrySend());
        _rounds.BeginWrite();
        Assert.True(TrySend());
    }

    [Fact]
    public void Each_round_that_does_not_end_delays_the_next_one_for_a_limited_time()
    {
        Start(WriteRounds.MinWrites);
        Assert.True(TrySend());
        for (int round = 0; round < 3; round++)
        {
            Start(WriteRounds.MinWrites);
            Assert.False(TrySend());
            AwaitTimer();
            Assert.True(TrySend());
        }
    }

    [Fact]
    public void The_timer_of_an_earlier_round_starts_over_for_the_current_one()
    {
        WriteRounds.Round[] first = Start(WriteRounds.MinWrites);
        Assert.True(TrySend());
        Start(WriteRounds.MinWrites);
        Array.ForEach(first, _rounds.EndWrite);
        Assert.True(TrySend());
        Start(1);
        AwaitTimer();
        Assert.False(TrySend());
        AwaitTimer();
        Assert.True(TrySend());
    }

    void IWorkQueue.Queue(IThreadPoolWorkItem work) => _queued.Enqueue(work);

    private WriteRounds.Round[] Start(int writes)
    {
        WriteRounds.Round[] started = [.. Enumerable.Range(0, writes).Select(_ => _rounds.BeginWrite())];
        _rounds.QueueShort(_pipeline);
        return started;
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
