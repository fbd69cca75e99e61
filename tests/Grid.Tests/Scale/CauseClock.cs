using Grid.Tests.Simulation;

namespace Grid.Tests.Scale;

/// <summary>A silo's clock whose timers belong to one cause, even if another activity has triggered them.</summary>
internal sealed class CauseClock(SimSilo silo, string cause) : TimeProvider
{
    public override long TimestampFrequency => silo.Scheduler.TimestampFrequency;

    public override long GetTimestamp() => silo.Scheduler.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => silo.Scheduler.GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        return silo.Scheduler.CreateTimer(Fire, state, dueTime, period);

        void Fire(object? argument)
        {
            silo.World.Cause = cause;
            callback(argument);
        }
    }
}
