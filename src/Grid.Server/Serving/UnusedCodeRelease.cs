using Grid.Formats;
using Grid.Node.Time;
using Grid.Silo.Copies;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>
/// Returns the pages of program files that an idle silo does not use to the operating system. Startup reads most of each file once, and
/// Linux would keep those pages until memory is short. Only the standalone server does this, because it affects the whole process.
/// </summary>
internal sealed partial class UnusedCodeRelease(TimeProvider time, ILogger<UnusedCodeRelease> logger) : SiloLoop
{
    /// <summary>The ticks between unmapping and eviction, in which the silo maps the code of its background work again.</summary>
    public const int TicksUntilEviction = 2;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(IdleDetector.IdleSeconds);

    /// <summary>
    /// The JIT compiler reads assemblies for minutes after the start, so the first releases are close together. The pause doubles up to an
    /// hour, so that occasional work does not keep reading its code from disk.
    /// </summary>
    private static readonly Backoff Pauses = new(2 * Period, TimeSpan.FromHours(1));

    private readonly IdleDetector _idle = new(secondsPerSample: IdleDetector.IdleSeconds);
    private int _releases;
    private int _ticksToWait;
    private bool _isUnmapped;

    public IProcessMemory Process { get; init; } = new ProcessMemory();

    public IProgramPages Pages { get; init; } = new ProgramPages();

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Does the work of one period.</summary>
    public void Tick()
    {
        bool isIdle = _idle.Sample(Process.CpuTime);
        if (_ticksToWait > 0 && --_ticksToWait > 0)
            return;
        if (_isUnmapped)
            Evict();
        else if (isIdle)
            Unmap();
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        do
            Tick();
        while (await timer.WaitForNextTickAsync(stopping));
    }

    private void Unmap()
    {
        Pages.Unmap();
        _isUnmapped = true;
        _ticksToWait = TicksUntilEviction;
    }

    private void Evict()
    {
        Pages.Evict();
        _isUnmapped = false;
        _ticksToWait = (int)(Pauses.GetDelay(++_releases) / Period);
        long mappedBytes = Process.MappedFileBytes;
        LogReleased(mappedBytes);
    }

    [LoggerMessage(EventId = 1517, Level = LogLevel.Debug, Message = "Released unused code; {MappedBytes} bytes of files remain resident")]
    private partial void LogReleased(long mappedBytes);
}
