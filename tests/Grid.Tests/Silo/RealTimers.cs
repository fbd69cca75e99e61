namespace Grid.Tests.Silo;

/// <summary>A clock that the test advances, whose retry delays still pass by themselves.</summary>
internal sealed class RealTimers(TimeProvider clock) : TimeProvider
{
    public override long TimestampFrequency => clock.TimestampFrequency;

    public override long GetTimestamp() => clock.GetTimestamp();
}
