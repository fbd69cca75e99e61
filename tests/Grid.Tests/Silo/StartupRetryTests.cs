using Grid.Client;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class StartupRetryTests : ILogger
{
    private readonly FakeTimeProvider _time = new();
    private int _attempts;
    private int _logLines;

    [Fact]
    public async Task A_store_that_recovers_costs_one_log_line()
    {
        await RunAsync(() => _attempts < 5 ? new TimeoutException() : null);
        Assert.Equal((5, 1), (_attempts, _logLines));
    }

    [Fact]
    public async Task A_store_that_stays_down_ends_the_startup_with_its_reason()
    {
        GridUnavailableException failure =
            await Assert.ThrowsAsync<GridUnavailableException>(() => RunAsync(static () => new TimeoutException("no quorum")));
        Assert.Contains("for 60 s: no quorum. Check", failure.Message, StringComparison.Ordinal);
        Assert.Equal(1, _logLines);
    }

    [Fact]
    public async Task A_wrong_configuration_is_not_retried()
    {
        await Assert.ThrowsAsync<OrleansConfigurationException>(() => RunAsync(static () => new OrleansConfigurationException("shards")));
        Assert.Equal((1, 0), (_attempts, _logLines));
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _logLines++;

    /// <summary>Runs without a synchronization context, so that advancing the clock runs the retries on this thread.</summary>
    private Task RunAsync(Func<Exception?> failure) => Task.Run(() =>
    {
        Task running = StartupRetry.RunAsync(Step, this, _time, CancellationToken.None);
        for (TimeSpan passed = default; passed < 2 * StartupRetry.MaxTime; passed += TimeSpan.FromSeconds(1))
            _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(running.IsCompleted);
        return running;

        Task Step()
        {
            _attempts++;
            return failure() is { } thrown ? Task.FromException(thrown) : Task.CompletedTask;
        }
    });
}
