using System.Diagnostics;
using Grid.Formats;

namespace Grid.Server.Transfer;

/// <summary>Repeats an idempotent call through an outage of the cluster or a store.</summary>
/// <param name="Delay">The delay between attempts.</param>
/// <param name="MaxOutage">The time after the first failure from which a failure is thrown.</param>
/// <param name="IsTransient">Selects the failures to retry.</param>
internal readonly record struct OutageRetry(Backoff Delay, TimeSpan MaxOutage, Func<Exception, bool> IsTransient)
{
    /// <param name="call">Makes the call. Its argument says whether an earlier attempt may have taken effect.</param>
    /// <param name="cancellation">Ends the wait between attempts.</param>
    public async Task<T> RunAsync<T>(Func<bool, Task<T>> call, CancellationToken cancellation)
    {
        long? failedAt = null;
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await call(attempt > 1);
            }
            catch (Exception failure)
                when (IsTransient(failure) && Stopwatch.GetElapsedTime(failedAt ??= Stopwatch.GetTimestamp()) < MaxOutage)
            {
                await Task.Delay(Delay.GetDelay(attempt, Random.Shared.NextDouble()), cancellation);
            }
        }
    }
}
