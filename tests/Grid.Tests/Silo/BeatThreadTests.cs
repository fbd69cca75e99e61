using Grid.Node.Time;
using Grid.Silo.Time;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests timers that do not wake a thread pool thread.</summary>
public sealed class BeatThreadTests
{
    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(100, 100, 1030, 1100)]
    [InlineData(100, 100, 1099, 1100)]
    [InlineData(100, 100, 1100, 1200)]
    [InlineData(100, -1, 1030, 1130)]
    [InlineData(0, 0, 1030, 1030)]
    public void Periodic_timers_share_their_ticks_and_none_starts_late(int dueMs, int periodMs, long nowMs, long expectedMs) =>
        Assert.Equal(expectedMs, BeatThread.FirstDueAtMs(TimeSpan.FromMilliseconds(dueMs), TimeSpan.FromMilliseconds(periodMs), nowMs));

    [Fact]
    public async Task Timers_fire_in_turn_until_they_are_disposed_all_on_the_same_thread()
    {
        HashSet<Thread> threads = [];
        TaskCompletionSource some = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int fired = 0;
        using (BeatThread.CreateTimer(_ => threads.Add(Thread.CurrentThread), null, TimeSpan.Zero, TimeSpan.FromMilliseconds(1)))
        using (BeatThread.CreateTimer(
            _ =>
            {
                threads.Add(Thread.CurrentThread);
                if (++fired == 5)
                    some.SetResult();
            },
            null,
            TimeSpan.FromMilliseconds(1),
            TimeSpan.FromMilliseconds(2)))
        {
            await some.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
        }

        // A timer created now fires after any remaining callbacks of the earlier ones.
        TaskCompletionSource last = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using ITimer once = BeatThread.CreateTimer(_ => last.SetResult(), null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        await last.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
        Assert.False(Assert.Single(threads).IsThreadPoolThread);
    }

    [Fact]
    public async Task Pool_checks_repeat_and_infrequent_timers_stay_on_the_pool()
    {
        PoolWatchTime time = new(TimeProvider.System);
        int polls = 0;
        TaskCompletionSource some = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using ITimer often = time.CreateTimer(
            _ =>
            {
                if (Interlocked.Increment(ref polls) == 5)
                    some.SetResult();
            },
            null,
            TimeSpan.FromMilliseconds(2),
            TimeSpan.FromMilliseconds(2));
        await some.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
        TaskCompletionSource<bool> seldom = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using ITimer other = time.CreateTimer(_ => seldom.TrySetResult(Thread.CurrentThread.IsThreadPoolThread), null, TimeSpan.Zero, TimeSpan.FromHours(1));
        Assert.True(await seldom.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending));
    }

    [Fact]
    public async Task A_callback_that_blocks_its_pool_thread_does_not_stop_the_others()
    {
        const int Count = 3;
        using CountdownEvent started = new(Count);
        TaskCompletionSource[] ended = [.. Enumerable.Range(0, Count).Select(static _ => new TaskCompletionSource())];
        long dueAtMs = Environment.TickCount64 + 20;
        ITimer[] timers = [.. ended.Select(end => BeatThread.CreatePoolTimer(Block, end, TimeSpan.Zero, TimeSpan.Zero, AlignTogether))];
        await Task.WhenAll(ended.Select(static end => end.Task)).WaitAsync(TimeSpan.FromMinutes(2), Ending);
        Array.ForEach(timers, static timer => timer.Dispose());

        (TimeSpan, TimeSpan) AlignTogether(TimeSpan dueTime, TimeSpan period, long nowMs) =>
            (TimeSpan.FromMilliseconds(Math.Max(0, dueAtMs - nowMs)), period);

        void Block(object? end)
        {
            started.Signal();
            if (started.WaitHandle.WaitOne(TimeSpan.FromMinutes(2)))
                ((TaskCompletionSource)end!).SetResult();
        }
    }

    [Fact]
    public async Task A_timer_without_a_time_fires_once_it_has_one()
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ITimer timer = BeatThread.CreateTimer(_ => done.TrySetResult(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Assert.True(timer.Change(TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan));
        await done.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
        timer.Dispose();
        Assert.False(timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan));
    }
}
