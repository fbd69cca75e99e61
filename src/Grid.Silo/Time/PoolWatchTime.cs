using Grid.Node.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Time;

/// <summary>
/// The time provider for thread pool stall checks, which run ten times a second. Ordinary timers would wake idle pool threads more often
/// than all other work in an idle silo. A pool with an empty queue is not stalled, so the check then runs on the <see cref="BeatThread"/>;
/// otherwise, it is queued behind the pending work.
/// </summary>
internal sealed class PoolWatchTime(TimeProvider time) : TimeProvider
{
    /// <summary>The service key of the Orleans membership clock.</summary>
    private const string Membership = "Orleans.Membership";

    /// <summary>Identifies stall checks, because no other membership timer has such a short period.</summary>
    public static readonly TimeSpan MaxPollPeriod = TimeSpan.FromMilliseconds(100);

    /// <inheritdoc/>
    public override long TimestampFrequency => time.TimestampFrequency;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => time.LocalTimeZone;

    /// <summary>Registers the provider with Orleans, and the guard that ends stalls caused by blocked threads.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddLoop<ThreadPoolGuard>();
        services.AddKeyedSingleton<TimeProvider>(Membership, static (provider, _) => new PoolWatchTime(provider.GetRequiredService<TimeProvider>()));
    }

    /// <summary>Queues a check behind the work that waits in the thread pool, or runs it on the calling thread if there is none.</summary>
    public static void RunBehindPendingWork(IThreadPoolWorkItem check)
    {
        if (ThreadPool.PendingWorkItemCount > 0)
            ThreadPool.UnsafeQueueUserWorkItem(check, preferLocal: false);
        else
            check.Execute();
    }

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => time.GetUtcNow();

    /// <inheritdoc/>
    public override long GetTimestamp() => time.GetTimestamp();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        if (time != System || period <= TimeSpan.Zero || period > MaxPollPeriod)
            return time.CreateTimer(callback, state, dueTime, period);
        return BeatThread.CreateTimer(static poll => ((Poll)poll!).Take(), new Poll(callback, state), dueTime, period);
    }

    /// <summary>A stall check. At most one is queued at a time, however long the pool stalls.</summary>
    private sealed class Poll(TimerCallback callback, object? state) : IThreadPoolWorkItem
    {
        private int _isTaken;

        public void Take()
        {
            if (Interlocked.Exchange(ref _isTaken, 1) == 0)
                RunBehindPendingWork(this);
        }

        public void Execute()
        {
            callback(state);
            Volatile.Write(ref _isTaken, 0);
        }
    }
}
