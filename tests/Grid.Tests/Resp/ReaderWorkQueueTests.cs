using Grid.Resp.Data;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>The port's work runs on the lane of its shard.</summary>
public sealed class ReaderWorkQueueTests
{
    private readonly List<(int Lane, Action Run)> _posted = [];
    private readonly List<int?> _executed = [];

    [Fact]
    public void A_read_wakes_each_lane_once()
    {
        ReaderWorkQueue queue = CreateQueue(lanes: 4);

        Read(queue, 1, 2, null, 5);
        Read(queue, 9);

        Assert.Equal([null], _executed);
        Assert.Equal([1, 2], _posted.Select(static post => post.Lane));
        _posted[0].Run();
        Assert.Equal([null, 1, 5, 9], _executed);
    }

    [Fact]
    public void A_loop_keeps_its_own_work_and_wakes_another_lane_again()
    {
        ReaderWorkQueue queue = CreateQueue(lanes: 4);
        Read(queue, 1, 2);
        _posted.ForEach(static post => post.Run());
        _posted.Clear();

        // This thread has last acted as the loop of lane 2.
        Read(queue, 5, 6);

        Assert.Equal([1, 2, 6], _executed);
        Assert.Equal(1, Assert.Single(_posted).Lane);
    }

    [Fact]
    public void A_single_lane_needs_no_thread_switch()
    {
        Read(CreateQueue(lanes: 1), 1, 2);

        Assert.Equal([1, 2], _executed);
        Assert.Empty(_posted);
    }

    [Fact]
    public async Task A_lane_without_a_loop_uses_the_thread_pool()
    {
        TaskCompletionSource executed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ReaderWorkQueue queue = new(new Lanes(4), static (_, _) => false, static _ => 1);

        queue.QueueShort(new Work(1, executed.SetResult));

        await executed.Task.WaitAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken);
    }

    private ReaderWorkQueue CreateQueue(int lanes) => new(new Lanes(lanes), TryPost, static work => ((Work)work).Shard);

    private bool TryPost(int lane, Action run)
    {
        _posted.Add((lane, run));
        return true;
    }

    private void Read(ReaderWorkQueue queue, params int?[] shards)
    {
        using FlushScope scope = FlushScope.Begin();
        foreach (int? shard in shards)
            queue.QueueShort(new Work(shard, () => _executed.Add(shard)));
    }

    private sealed record Work(int? Shard, Action Run) : IThreadPoolWorkItem
    {
        public void Execute() => Run();
    }
}
