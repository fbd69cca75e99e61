namespace Grid.Transport.Sockets;

/// <summary>Decides how long a <see cref="SocketLoop"/> polls before it sleeps. Not thread-safe.</summary>
/// <remarks>
/// A replicated write wakes several loops in turn, so their wake-ups are much of its latency. Polling for long costs a whole CPU, though,
/// and so a loop does that only while it finds most events that way. That takes about 7,000 of them per second. A loop that spends much of
/// its time in long rounds doesn't poll: its requests wait for those anyway, and other threads need the CPU.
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

    /// <summary>A loop doesn't poll while long rounds take more than one part in this many of its time.</summary>
    private const int LongRoundsDivisor = 5;

    /// <summary>A round with a single request takes much less.</summary>
    private static readonly TimeSpan LongRound = TimeSpan.FromMicroseconds(400);

    /// <summary>The excess of long rounds that is tolerated, such as for the heartbeats of a tick.</summary>
    private static readonly TimeSpan MaxBurst = TimeSpan.FromMilliseconds(2);

    private int _credit;
    private TimeSpan _spin;

    /// <summary>The recent time in long rounds beyond their share.</summary>
    private TimeSpan _excess;

    /// <summary>Gets how long to poll in the next pause.</summary>
    public TimeSpan Next => _excess > MaxBurst ? TimeSpan.Zero : _spin;

    /// <summary>Records the time that the loop took to handle its events.</summary>
    public void NoteRound(TimeSpan round) => AddExcess((round >= LongRound ? round : TimeSpan.Zero) - (round / LongRoundsDivisor));

    /// <summary>Records the time between the end of one round and the next event.</summary>
    public void NotePause(TimeSpan pause)
    {
        AddExcess(-pause / LongRoundsDivisor);
        _credit = Math.Clamp(_credit + (pause < maxSpin ? 1 : -LongPauseCost), 0, MaxCredit);
        if (_credit >= MinCredit)
            _spin = maxSpin;
        else
            _spin = pause < ShortSpin && pause < maxSpin ? TimeSpan.FromTicks(Math.Min(ShortSpin.Ticks, maxSpin.Ticks)) : TimeSpan.Zero;
    }

    private void AddExcess(TimeSpan time) => _excess = TimeSpan.FromTicks(Math.Clamp((_excess + time).Ticks, 0, 2 * MaxBurst.Ticks));
}
