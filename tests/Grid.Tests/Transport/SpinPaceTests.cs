using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests how long a socket loop polls after a sequence of pauses. All times are in microseconds.</summary>
public sealed class SpinPaceTests
{
    [Theory]
    [InlineData(200, new[] { 150 }, 200)]
    [InlineData(200, new[] { 150, 150, 150, 150, 150, 900 }, 200)]
    [InlineData(200, new[] { 150, 150, 900 }, 0)]
    [InlineData(200, new[] { 900, 20 }, 50)]
    [InlineData(50, new[] { 150 }, 0)]
    [InlineData(30, new[] { 900, 20 }, 30)]
    [InlineData(0, new[] { 0 }, 0)]
    public void A_loop_polls_for_long_only_while_most_pauses_are_short(int maxSpin, int[] repeatedPauses, int expected)
    {
        SpinPace pace = new(TimeSpan.FromMicroseconds(maxSpin));

        for (int i = 0; i < 20; i++)
            Array.ForEach(repeatedPauses, pause => pace.NotePause(TimeSpan.FromMicroseconds(pause)));

        Assert.Equal(TimeSpan.FromMicroseconds(expected), pace.Next);
    }

    [Theory]
    [InlineData(1000, 10, 0)]
    [InlineData(1000, 50, 200)]
    [InlineData(390, 1, 200)]
    public void A_loop_does_not_poll_while_long_rounds_take_much_of_its_time(int round, int pausesPerRound, int expected)
    {
        SpinPace pace = new(TimeSpan.FromMicroseconds(200));

        for (int i = 0; i < 100; i++)
        {
            pace.NoteRound(TimeSpan.FromMicroseconds(round));
            NoteShortPauses(pace, pausesPerRound);
        }

        Assert.Equal(TimeSpan.FromMicroseconds(expected), pace.Next);
    }

    [Fact]
    public void A_loop_polls_again_soon_after_a_very_long_round()
    {
        SpinPace pace = new(TimeSpan.FromMicroseconds(200));
        pace.NoteRound(TimeSpan.FromSeconds(10));

        NoteShortPauses(pace, 100);

        Assert.Equal(TimeSpan.FromMicroseconds(200), pace.Next);
    }

    [Fact]
    public void A_loop_stops_polling_soon_after_a_long_load()
    {
        SpinPace pace = new(TimeSpan.FromMicroseconds(200));
        for (int i = 0; i < 10_000; i++)
            pace.NotePause(TimeSpan.Zero);

        for (int i = 0; i < 10; i++)
            pace.NotePause(TimeSpan.FromMilliseconds(1));

        Assert.Equal(TimeSpan.Zero, pace.Next);
    }

    private static void NoteShortPauses(SpinPace pace, int count)
    {
        for (int i = 0; i < count; i++)
            pace.NotePause(TimeSpan.FromMicroseconds(100));
    }
}
