using System.Diagnostics;
using Grid.Client;
using Grid.Formats;

namespace Grid.Server.Commands.Backups;

/// <summary>Repeats the idempotent calls of a restore through a failover.</summary>
internal static class RestoreRetry
{
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(50, 2000);
    private static readonly TimeSpan MaxOutage = TimeSpan.FromMinutes(2);

    /// <param name="call">Makes the call. Its argument says whether an earlier attempt may have taken effect.</param>
    /// <param name="cancellation">Ends the attempts.</param>
    public static async Task<T> RunAsync<T>(Func<bool, Task<T>> call, CancellationToken cancellation)
    {
        long? failedAt = null;
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await call(attempt > 1).WaitAsync(cancellation);
            }
            catch (Exception failure)
                when (IsTransient(failure) && Stopwatch.GetElapsedTime(failedAt ??= Stopwatch.GetTimestamp()) < MaxOutage)
            {
                await Task.Delay(Backoff.GetDelay(attempt), cancellation);
            }
        }
    }

    public static Task RunAsync(Func<Task> call, CancellationToken cancellation) => RunAsync(
        async _ =>
        {
            await call();
            return true;
        },
        cancellation);

    /// <summary>A silo reports shards without a primary as an invalid operation.</summary>
    public static bool IsTransient(Exception failure) =>
        failure is GridTimeoutException or GridIndeterminateException or GridUnavailableException or GridOverloadedException
            or GridNotEnoughReplicasException or OrleansException or TimeoutException or InvalidOperationException;
}
