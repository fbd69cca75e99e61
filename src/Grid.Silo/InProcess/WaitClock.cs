namespace Grid.Silo.InProcess;

/// <summary>
/// Times the waits for elements. A timer fires when either the application's clock or the system's has advanced far enough, so a test can
/// skip a long wait, and a short wait still ends while the application's clock is stopped.
/// </summary>
internal sealed class WaitClock(TimeProvider application) : TimeProvider
{
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        new TimerPair(application.CreateTimer(callback, state, dueTime, period), base.CreateTimer(callback, state, dueTime, period));

    private sealed class TimerPair(ITimer first, ITimer second) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => first.Change(dueTime, period) & second.Change(dueTime, period);

        public void Dispose()
        {
            first.Dispose();
            second.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
