using Grid.Client.Feeds;
using Grid.Client.Telemetry;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the limits on the polls and the log messages of an outage.</summary>
public sealed class OutageNoiseTests
{
    [Fact]
    public void Feeds_take_turns_until_a_shard_responds()
    {
        FeedRetries retries = new();
        Assert.Equal(1, CountPolls(0));
        Assert.Equal(0, CountPolls(FeedRetries.TurnMs - 1));
        Assert.Equal(1, CountPolls(FeedRetries.TurnMs));

        retries.OnResponse(1000);

        Assert.Equal(64, CountPolls(1000));
        Assert.Equal(1, CountPolls(1000 + FeedRetries.MaxSilenceMs));

        int CountPolls(long nowMs) => Enumerable.Range(0, 64).Count(_ => retries.TryTakeTurn(nowMs));
    }

    [Fact]
    public void An_event_is_logged_again_only_after_it_has_stopped_for_a_while()
    {
        FakeTimeProvider time = new();
        RepeatedEvents events = new(time);
        Assert.Equal(LogLevel.Warning, events.LevelOf(1, null));
        for (int repeat = 0; repeat < 10; repeat++)
        {
            time.Advance(RepeatedEvents.QuietTime / 2);
            Assert.Equal(LogLevel.Debug, events.LevelOf(1, null));
        }

        Assert.Equal(LogLevel.Error, events.LevelOf(2, null, LogLevel.Error));
        Assert.Equal(LogLevel.Warning, events.LevelOf(1, new IOException()));
        time.Advance(RepeatedEvents.QuietTime);
        Assert.Equal(LogLevel.Warning, events.LevelOf(1, null));
    }
}
