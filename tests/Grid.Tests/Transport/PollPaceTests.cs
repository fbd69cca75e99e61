using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests how a client's pool threads wait for replies.</summary>
public sealed class PollPaceTests
{
    private static readonly TimeSpan Start = TimeSpan.FromSeconds(1);

    [Theory]
    [InlineData(true, 40, 10, "Spin")]
    [InlineData(true, 40, 200, "Block")]
    [InlineData(true, 300, 10, "Block")]
    [InlineData(true, 40, 1000, "Stop")]
    [InlineData(true, 5000, 10, "Stop")]
    [InlineData(false, 40, 10, "Spin")]
    [InlineData(false, 300, 10, "Stop")]
    public void The_longer_of_the_last_and_the_current_pause_decides(bool mayBlock, int lastPauseUs, int pauseUs, string expected)
    {
        PollPace pace = new(mayBlock);
        pace.NoteEvents(1, Start);
        pace.NoteEvents(1, After(lastPauseUs));

        Assert.Equal(expected, pace.Decide(After(lastPauseUs + pauseUs)).ToString());
    }

    [Fact]
    public void Replies_count_as_concurrent_until_several_polls_find_only_one()
    {
        PollPace pace = new(mayBlock: true);
        Assert.False(pace.AreRepliesConcurrent);

        pace.NoteEvents(2, Start);
        pace.NoteEvents(1, After(10));
        Assert.True(pace.AreRepliesConcurrent);

        for (int poll = 2; poll <= 8; poll++)
            pace.NoteEvents(1, After(10 * poll));
        Assert.False(pace.AreRepliesConcurrent);
    }

    [Fact]
    public void A_reply_after_a_long_pause_is_not_concurrent()
    {
        PollPace pace = new(mayBlock: true);
        pace.NoteEvents(2, Start);
        pace.NoteEvents(1, After(5000));

        Assert.False(pace.AreRepliesConcurrent);
    }

    private static TimeSpan After(int microseconds) => Start + TimeSpan.FromMicroseconds(microseconds);
}
