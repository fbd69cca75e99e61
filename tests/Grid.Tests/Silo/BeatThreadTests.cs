using Grid.Node.Time;
using Grid.Silo.Time;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests timers that do not wake a thread pool thread.</summary>
public sealed class BeatThreadTests
{
    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Timers_fire_in_turn_until_they_are_disposed_all_on_the_same_thread()
    {
        HashSet<Thread> threads = [];
        TaskCompletionSource some = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int fired = 0;
        using (CreateTimer(_ => threads.Add(Thread.CurrentThread), null, TimeSpan.Zero, TimeSpan.FromMilliseconds(1)))
        using (CreateTimer(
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
        using ITimer once = CreateTimer(_ => last.SetResult(), null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        await last.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
        Assert.False(Assert.Single(threads).IsThreadPoolThread);
    }

    [Fact]
    public async Task Pool_checks_repeat_and_infrequent_timers_stay_on_the_pool()
    {
        OrleansTime time = new(TimeProvider.System, isMembership: true);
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
        TimeProvider time = AlignedTime.Of(TimeProvider.System);
        ITimer[] timers = [.. ended.Select(end => time.CreateTimer(Block, end, TimeSpan.Zero, TimeSpan.FromHours(1)))];
        await Task.WhenAll(ended.Select(static end => end.Task)).WaitAsync(TimeSpan.FromMinutes(2), Ending);
        Array.ForEach(timers, static timer => timer.Dispose());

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
        ITimer timer = CreateTimer(_ => done.TrySetResult(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Assert.True(timer.Change(TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan));
        await done.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
        timer.Dispose();
        Assert.False(timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan));
    }

    private static ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        BeatThread.CreateTimer(callback, state, dueTime, period, CallbackThread.Beat);
}
