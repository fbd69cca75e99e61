namespace Grid.Silo.Metadata;

/// <summary>
/// Applies a timeout to a metadata store operation, because drivers wait a long time for a machine that has become unreachable.
/// </summary>
internal static class StoreAttempt
{
    /// <summary>The timeout for one operation. A healthy store responds within milliseconds, and takeovers wait for it.</summary>
    public static readonly TimeSpan TimeMax = TimeSpan.FromSeconds(5);

    /// <summary>Runs an operation. On timeout, cancels it and returns even if the provider ignores the cancellation.</summary>
    /// <exception cref="TimeoutException">The operation timed out. Its outcome is unknown, and a write may still be applied.</exception>
    public static async Task RunAsync(Func<CancellationToken, Task> attempt, TimeSpan timeMax, TimeProvider? time = null)
    {
        using CancellationTokenSource limit = new(timeMax, time ?? TimeProvider.System);
        Task running = attempt(limit.Token);
        try
        {
            await running.WaitAsync(limit.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (limit.IsCancellationRequested && failure is not Orleans.Storage.InconsistentStateException)
        {
            _ = running.ContinueWith(static late => _ = late.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
            throw new TimeoutException($"the store did not respond within {timeMax.TotalSeconds:0.#} s", failure);
        }
    }
}
