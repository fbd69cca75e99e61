using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Copies;

/// <summary>
/// Allocates memory before writers need it. Memory that writers allocate themselves costs a page fault per 4 KiB and uses small pages,
/// which cause TLB misses.
/// </summary>
internal sealed class PreparedMemory(PagePool pages, ILogger<PreparedMemory> logger, IOptions<GridProcessOptions>? process = null)
    : SiloLoop
{
    private static readonly TimeSpan ExhaustedPause = TimeSpan.FromSeconds(1);

    /// <summary>Disposed only with the loop, because a writer may be about to release it when the silo stops.</summary>
    private readonly SemaphoreSlim _low = new(0);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (process is { Value.PrepareMemory: false })
            return;
        pages.RunsLow = () => _low.Release();

        // The pool signals only once until memory is prepared, and the signal may have been missed during the restore from disk or after a
        // failure of this loop.
        _low.Release();
        try
        {
            while (true)
            {
                await _low.WaitAsync(stopping);

                // Clearing memory takes milliseconds, so keep it off the threads that serve clients.
                await Task.Factory.StartNew(() => pages.Prepare(), stopping, TaskCreationOptions.LongRunning, TaskScheduler.Default);

                // Back off, because each failed allocation causes a full garbage collection.
                if (pages.Memory.IsExhausted)
                    await Task.Delay(ExhaustedPause, stopping);
            }
        }
        finally
        {
            pages.RunsLow = null;
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _low.Dispose();
        base.Dispose(disposing);
    }
}
