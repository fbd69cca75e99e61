using Grid.Client;
using Grid.Formats;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata;

/// <summary>Retries a step of a silo's startup while the metadata store fails, as it can for a few seconds on a busy machine.</summary>
internal static partial class StartupRetry
{
    /// <summary>The time after which no further attempt starts.</summary>
    public static readonly TimeSpan MaxTime = TimeSpan.FromMinutes(1);

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(100, 2000);

    /// <summary>Runs a step until it succeeds, and logs one warning if it has to be repeated.</summary>
    /// <exception cref="GridUnavailableException">The step failed for <see cref="MaxTime"/>.</exception>
    public static async Task RunAsync(Func<Task> step, ILogger logger, TimeProvider time, CancellationToken cancellation)
    {
        long began = time.GetTimestamp();
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                await step().WaitAsync(cancellation);
                return;
            }
            catch (Exception failure) when (!cancellation.IsCancellationRequested && !IsPermanent(failure))
            {
                string reason = failure.Message.TrimEnd('.');
                if (time.GetElapsedTime(began) >= MaxTime)
                {
                    throw new GridUnavailableException(
                        $"Failed to load the cluster's metadata for {MaxTime.TotalSeconds} s: {reason}. Check that the metadata store or a " +
                        "quorum of voters is running and that this machine is not overloaded, and then start the silo again.", failure);
                }

                if (attempt == 1)
                    LogRetrying(logger, MaxTime.TotalSeconds, reason);
            }

            await Task.Delay(Backoff.GetDelay(attempt), time, cancellation);
        }
    }

    /// <summary>Each storage provider has its own exceptions, so only the failures that a retry cannot fix are listed.</summary>
    private static bool IsPermanent(Exception failure) => failure is OrleansConfigurationException or InvalidDataException or OutOfMemoryException;

    [LoggerMessage(EventId = 2245, Level = LogLevel.Warning, Message = "Failed to load the cluster's metadata; retrying for up to {Seconds} s: {Reason}")]
    private static partial void LogRetrying(ILogger logger, double seconds, string reason);
}
