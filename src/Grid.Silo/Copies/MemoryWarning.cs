using Grid.Node.Time;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Copies;

/// <summary>
/// Logs a warning when the silo's data approaches its memory limit, and an error when the process runs out of memory. In the latter case,
/// it periodically checks whether memory is available again.
/// </summary>
internal sealed partial class MemoryWarning(PagePool pages, TimeProvider time, ILogger<MemoryWarning> logger) : SiloLoop
{
    /// <summary>The usage that triggers the warning. It is not repeated until usage has dropped well below this.</summary>
    private const double NearlyFull = 0.9;
    private const double HasCapacity = 0.8;

    /// <summary>Spaces out recovery attempts, because each one causes a full garbage collection.</summary>
    private const int ChecksBetweenAttempts = 4;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(5);

    private bool _isReported;
    private int _exhaustedChecks;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Checks the memory usage and logs if necessary.</summary>
    /// <returns>Whether a warning or error was logged.</returns>
    internal bool Poll()
    {
        long used = pages.Memory.UsedBytes, most = pages.Memory.BytesMax;
        if (pages.Memory.IsExhausted)
            return Recheck(used);
        _exhaustedChecks = 0;
        if (most == 0 || used < HasCapacity * most)
            _isReported = false;
        if (_isReported || most == 0 || used < NearlyFull * most)
            return false;
        _isReported = true;
        LogNearlyFull(used >> 20, most >> 20);
        return true;
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
            Poll();
    }

    private bool Recheck(long used)
    {
        bool isNew = _exhaustedChecks++ == 0;
        if (isNew)
            LogExhausted(used >> 20);
        if (_exhaustedChecks % ChecksBetweenAttempts == 0 && pages.TryRecover())
            LogRecovered();
        return isNew;
    }

    [LoggerMessage(EventId = 1602, Level = LogLevel.Warning,
        Message = "This silo's data uses {UsedMiB} MiB of its {MostMiB} MiB limit. At the limit, caches evict entries, and writes are rejected if there is nothing to evict. Add silos, give them more memory, or delete entries")]
    private partial void LogNearlyFull(long usedMiB, long mostMiB);

    [LoggerMessage(EventId = 1603, Level = LogLevel.Error,
        Message = "The process is out of memory with {UsedMiB} MiB of data. Caches evict entries, and writes are rejected if there is nothing to evict. Add silos, give them more memory, or delete entries; a lower Grid:MemoryMax leaves memory for the rest of the process")]
    private partial void LogExhausted(long usedMiB);

    [LoggerMessage(EventId = 1604, Level = LogLevel.Information, Message = "Memory is available for more data again")]
    private partial void LogRecovered();
}
