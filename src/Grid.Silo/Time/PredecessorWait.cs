using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Time;

/// <summary>
/// Lets an application's silo wait for the process that still has its ports and its data directory, as in an overlapped recycle of IIS.
/// All waits share one limit, which begins with the first.
/// </summary>
/// <remarks>Not thread-safe. The steps of a start run one after another.</remarks>
internal sealed partial class PredecessorWait(TimeSpan limit, ILogger<PredecessorWait> logger)
{
    /// <summary><c>ERROR_SHARING_VIOLATION</c> on Windows.</summary>
    private const int SharingViolation = unchecked((int)0x80070020);

    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);

    /// <summary><c>EWOULDBLOCK</c>, with which <c>flock</c> fails.</summary>
    private static readonly int WouldBlock = OperatingSystem.IsLinux() ? 11 : 35;

    private long? _began;

    /// <summary>Returns whether an error, or one that caused it, is that of a file that another process has locked.</summary>
    public static bool IsLocked(Exception? failure) => failure is not null
        && ((failure is IOException && (failure.HResult == SharingViolation || failure.HResult == WouldBlock))
            || IsLocked(failure.InnerException));

    /// <summary>Waits briefly before the next attempt. Returns false when the time is up.</summary>
    /// <param name="resource">The resource that is in use, as the subject of a sentence.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public async Task<bool> PauseAsync(string resource, CancellationToken cancellation)
    {
        if (!HasTimeLeft(resource))
            return false;
        await Task.Delay(Period, cancellation).ConfigureAwait(false);
        return true;
    }

    /// <summary>Like <see cref="PauseAsync"/>, for a service factory, which can't await. Also returns false if canceled.</summary>
    public bool Pause(string resource, CancellationToken cancellation) => HasTimeLeft(resource) && !cancellation.WaitHandle.WaitOne(Period);

    private bool HasTimeLeft(string resource)
    {
        if (_began is null && limit > TimeSpan.Zero)
            LogWaiting(resource, limit.TotalSeconds);
        _began ??= Stopwatch.GetTimestamp();
        return Stopwatch.GetElapsedTime(_began.Value) < limit;
    }

    [LoggerMessage(EventId = 1910, Level = LogLevel.Warning,
        Message = "{Resource} is in use by another process. Waiting up to {Seconds} s (Silo:StartWaitSeconds) for that process to stop")]
    private partial void LogWaiting(string resource, double seconds);
}
