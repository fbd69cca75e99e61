using Grid.Client;
using Grid.Formats;
using Microsoft.Extensions.Logging;

namespace Grid.Journaling;

/// <summary>Retries calls through an outage of the grid.</summary>
/// <remarks>
/// Thread-safe. After one failed write, Orleans deactivates a grain, and stops writing a shard of durable jobs until its silo restarts. A
/// long call timeout would also avoid that, but would delay a silo that stops together with the grid.
/// </remarks>
/// <param name="timeout">The time after which no retry starts.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Receives the first failure of each call.</param>
/// <param name="stopping">Ends all retries.</param>
internal sealed partial class RetryPolicy(TimeSpan timeout, TimeProvider time, ILogger logger, CancellationToken stopping)
{
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(50, 2000);

    public TimeSpan Timeout => timeout;

    /// <summary>Runs a call that is safe to repeat, even after an unknown outcome. Throws the error of the last attempt.</summary>
    public async ValueTask<T> RunAsync<T>(string journal, Func<ValueTask<T>> call, CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        for (int attempt = 1; ; attempt++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (GridException error) when (IsTransient(error) && MayRetry(start))
            {
                if (attempt == 1)
                    LogRetrying(logger, journal, timeout, error.Message);
            }

            await Task.Delay(Backoff.GetDelay(attempt, Random.Shared.NextDouble()), time, cancellationToken).ConfigureAwait(false);
        }
    }

    private bool MayRetry(long start) => !stopping.IsCancellationRequested && time.GetElapsedTime(start) < timeout;

    private static bool IsTransient(GridException error) => error is GridTimeoutException or GridUnavailableException
        or GridIndeterminateException or GridNotEnoughReplicasException or GridOverloadedException or GridNotPersistedException;

    [LoggerMessage(EventId = 5500, Level = LogLevel.Warning,
        Message = "A call for journal '{Journal}' failed; retrying for up to {Timeout}: {Reason}")]
    private static partial void LogRetrying(ILogger logger, string journal, TimeSpan timeout, string reason);
}
