using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Services;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>
/// Detects that this silo hangs. Calls the silo's own service periodically, which exercises only its messaging, scheduler and thread pool.
/// </summary>
/// <remarks>Thread-safe. One call is in flight at a time.</remarks>
internal sealed class SiloLiveness(IGridSiloServiceClient silos, CopyHost host, TimeProvider time, ILogger<SiloLiveness> logger) : SiloLoop
{
    /// <summary>A silo that has not responded for this long is hung. Garbage collections and CPU starvation cause shorter pauses.</summary>
    public static readonly TimeSpan StallMax = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(5);

    private long _last;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Whether the silo has become active, and is not stopping.</summary>
    public bool IsRunning => Volatile.Read(ref _last) != 0 && !Stopping.IsCancellationRequested;

    /// <summary>The time since the last successful call; zero before the silo is active and once it is stopping.</summary>
    public TimeSpan Stall => IsRunning ? time.GetElapsedTime(Volatile.Read(ref _last)) : TimeSpan.Zero;

    protected override Task PrepareAsync(CancellationToken cancellation)
    {
        Beat();
        return Task.CompletedTask;
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        IGridSiloService own = silos.At(SiloAddress.FromParsableString(host.Silo));
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            try
            {
                await own.GreetAsync().AsTask().WaitAsync(AnswerTime, time, stopping);
                Beat();
            }
            catch (Exception failure) when (failure is TimeoutException or OrleansException)
            {
                // The stall keeps growing, and the health check reports it.
            }
        }
    }

    private void Beat() => Volatile.Write(ref _last, Math.Max(1, time.GetTimestamp()));
}
