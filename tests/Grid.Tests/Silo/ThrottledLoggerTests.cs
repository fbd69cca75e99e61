using Grid.Node.Telemetry;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed partial class ThrottledLoggerTests : IDisposable
{
    private readonly Recorder _log = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ThrottledLogger<ThrottledLoggerTests> _throttled;

    public ThrottledLoggerTests() => _throttled = new ThrottledLogger<ThrottledLoggerTests>(_log, _time);

    public void Dispose() => _throttled.Dispose();

    [Fact]
    public void A_warning_for_every_shard_is_logged_once_and_then_summed_up_per_interval()
    {
        for (int attempt = 0; attempt < 640; attempt++)
            LogShard(_throttled, attempt % 64);
        Assert.Equal(["Shard 0 failed"], _log.Lines);

        _time.Advance(ThrottledLogger<ThrottledLoggerTests>.Interval);
        LogShard(_throttled, 7);
        _time.Advance(ThrottledLogger<ThrottledLoggerTests>.Interval);

        Assert.Equal(
            [
                "Repeated 639 time(s) for 64 shard(s) (0, 1, 2, 3, 4, 5, 6, 7, ...), most recently: Shard 63 failed",
                "Repeated 1 time(s) for 1 shard(s) (7), most recently: Shard 7 failed",
            ],
            _log.Lines[1..]);
    }

    [Fact]
    public void After_a_quiet_interval_a_warning_is_logged_at_once()
    {
        LogShard(_throttled, 1);
        _time.Advance(ThrottledLogger<ThrottledLoggerTests>.Interval);
        LogShard(_throttled, 2);

        Assert.Equal(["Shard 1 failed", "Shard 2 failed"], _log.Lines);
    }

    [Fact]
    public void Different_texts_are_all_logged_and_disposal_reports_the_pending_repeats()
    {
        foreach (string text in (string[])["a", "b", "a", "a"])
            LogText(_throttled, text);
        _throttled.Dispose();

        Assert.Equal(["a", "b", "Repeated 2 time(s): a"], _log.Lines);
    }

    [Fact]
    public void With_a_grace_period_only_a_problem_that_outlasts_it_is_reported()
    {
        using ThrottledLogger<ThrottledLoggerTests> retrying = new(_log, _time) { GracePeriod = TimeSpan.FromSeconds(15) };
        LogText(retrying, "transient");
        _time.Advance(ThrottledLogger<ThrottledLoggerTests>.Interval);
        Assert.Empty(_log.Lines);

        foreach (string text in (string[])["a", "b", "c"])
            LogText(retrying, text);
        _time.Advance(ThrottledLogger<ThrottledLoggerTests>.Interval);

        Assert.Equal(["a", "Repeated 2 time(s): c"], _log.Lines);
    }

    [Fact]
    public void The_number_of_distinct_texts_is_bounded()
    {
        for (int text = 0; text < 10_000; text++)
            LogText(_throttled, $"{text}");

        Assert.InRange(_log.Lines.Count, 1, 300);
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Shard {Shard} failed")]
    private static partial void LogShard(ILogger logger, int shard);

    [LoggerMessage(Level = LogLevel.Error, Message = "{Text}")]
    private static partial void LogText(ILogger logger, string text);

    private sealed class Recorder : ILogger
    {
        public List<string> Lines { get; } = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Add(formatter(state, exception));
    }
}
