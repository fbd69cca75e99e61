using System.Diagnostics;

namespace Grid.DurableStreams.Delivery;

/// <summary>Limits the number of new pumps, so that a backlog does not flood the cluster. Only the reader calls it.</summary>
internal sealed class PumpThrottle
{
    private const int MaxNewPumps = 256;

    /// <summary>The time after which the running pumps no longer count as new, so that slow consumers keep no permits.</summary>
    private static readonly TimeSpan NewPumpTime = TimeSpan.FromMilliseconds(250);

    private (SemaphoreSlim Permits, long StartedAt) _period = StartPeriod();

    /// <summary>Takes a permit, and returns the semaphore to release it to.</summary>
    public async ValueTask<SemaphoreSlim> EnterAsync(CancellationToken token)
    {
        while (Stopwatch.GetElapsedTime(_period.StartedAt) > NewPumpTime
            || !await _period.Permits.WaitAsync(NewPumpTime, token).ConfigureAwait(false))
        {
            _period = StartPeriod();
        }

        return _period.Permits;
    }

    private static (SemaphoreSlim, long) StartPeriod() => (new SemaphoreSlim(MaxNewPumps), Stopwatch.GetTimestamp());
}
