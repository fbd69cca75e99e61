namespace Grid.Client.Routes;

/// <summary>A monotonic millisecond clock with an arbitrary origin, cheap enough to read for every operation.</summary>
internal sealed class MonotonicClock(TimeProvider time)
{
    private readonly bool _system = ReferenceEquals(time, TimeProvider.System);

    public TimeProvider Time => time;

    public long NowMs => _system ? Environment.TickCount64 : (long)time.GetElapsedTime(0).TotalMilliseconds;
}
