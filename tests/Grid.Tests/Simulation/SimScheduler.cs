using Grid.Transport;

namespace Grid.Tests.Simulation;

/// <summary>The clock and the thread pool of one simulated process. Timers and work items become events of the world.</summary>
/// <param name="world">The world.</param>
/// <param name="silo">The silo whose pauses and death they share, or null for an external client.</param>
internal sealed class SimScheduler(World world, SimSilo? silo) : TimeProvider, IWorkQueue
{
    /// <summary>Work items start after a random delay, so they can overtake each other as they do on several threads.</summary>
    private const int MaxWorkDelayUs = 100;

    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() =>
        world.NowUs + TimestampFrequency + (silo is { IsClientMachine: true } ? world.NowUs * silo.DriftPpm / 1_000_000 : 0);

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(world.Now(silo).UnixMs);

    public void Queue(IThreadPoolWorkItem work) => world.After(world.Random.Below(MaxWorkDelayUs), silo, work.Execute);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Timer timer = new(world, silo, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class Timer(World world, SimSilo? silo, Action callback) : ITimer
    {
        private long _setting;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            long setting = ++_setting;
            if (dueTime != Timeout.InfiniteTimeSpan)
                world.After((long)dueTime.TotalMicroseconds, silo, Fire);
            return true;

            void Fire()
            {
                if (setting != _setting)
                    return;
                if (period > TimeSpan.Zero)
                    world.After((long)period.TotalMicroseconds, silo, Fire);
                callback();
            }
        }

        public void Dispose() => _setting++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
