using Grid.Client;
using Grid.Formats;

namespace Grid.Server.Transfer;

/// <summary>Repeats the idempotent calls of a restore through a failover.</summary>
internal static class RestoreRetry
{
    private static readonly OutageRetry Retry = new(Backoff.FromMilliseconds(50, 2000), TimeSpan.FromMinutes(2), IsTransient);

    /// <inheritdoc cref="OutageRetry.RunAsync"/>
    public static Task<T> RunAsync<T>(Func<bool, Task<T>> call, CancellationToken cancellation) =>
        Retry.RunAsync(isRepeated => call(isRepeated).WaitAsync(cancellation), cancellation);

    public static Task RunAsync(Func<Task> call, CancellationToken cancellation) => RunAsync(
        async _ =>
        {
            await call();
            return true;
        },
        cancellation);

    public static bool IsTransient(Exception failure) =>
        failure is GridTimeoutException or GridIndeterminateException or GridUnavailableException or GridOverloadedException
            or GridNotEnoughReplicasException or OrleansException or TimeoutException;
}
