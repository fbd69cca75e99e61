namespace Grid.Transport.Sockets;

/// <summary>Decides how long a <see cref="SocketLoop"/> polls before it sleeps. Not thread-safe.</summary>
/// <remarks>
/// A replicated write wakes several loops in turn, so their wake-ups are much of its latency. Polling for long costs a whole CPU, though,
/// and so a loop does that only while it finds most events that way. That takes about 7,000 of them per second.
/// </remarks>
/// <param name="maxSpin">The longest time for which the loop polls.</param>
internal sealed class SpinPace(TimeSpan maxSpin)
{
    /// <summary>Waking a thread takes about this long, so one pause that is shorter is reason enough to poll for as long.</summary>
    public static readonly TimeSpan ShortSpin = TimeSpan.FromMicroseconds(50);

    /// <summary>The number of short pauses that make up for a long one.</summary>
    private const int LongPauseCost = 3;

    private const int MinCredit = 8;
    private const int MaxCredit = 32;

    private int _credit;

    /// <summary>Gets how long to poll in the next pause.</summary>
    public TimeSpan Next { get; private set; }

    /// <summary>Records the time between the end of one round and the next event.</summary>
    public void NotePause(TimeSpan pause)
    {
        _credit = Math.Clamp(_credit + (pause < maxSpin ? 1 : -LongPauseCost), 0, MaxCredit);
        if (_credit >= MinCredit)
            Next = maxSpin;
        else
            Next = pause < ShortSpin && pause < maxSpin ? TimeSpan.FromTicks(Math.Min(ShortSpin.Ticks, maxSpin.Ticks)) : TimeSpan.Zero;
    }
}
