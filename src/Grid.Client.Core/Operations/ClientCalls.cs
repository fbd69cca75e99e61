using Grid.Client.Telemetry;
using Grid.Transport;

namespace Grid.Client.Operations;

/// <summary>The state shared by all calls of one client.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="work">The queue on which calls are completed.</param>
/// <param name="meter">Records every call.</param>
internal sealed class ClientCalls(IWorkQueue work, ClientMeter meter)
{
    private int _abandonedStamp;

    public IWorkQueue Work => work;

    public ClientMeter Meter => meter;

    /// <summary>Receives the error and the timeout in milliseconds of each failed call, before its caller resumes.</summary>
    public Action<GridException, int>? OnFailed { get; set; }

    /// <summary>The delays of the thread pool, or null if the client runs on other threads or in virtual time.</summary>
    public PoolDelay? PoolDelay { get; set; }

    /// <summary>A counter of the calls that completed while their operations were still in batches.</summary>
    public int AbandonedStamp => Volatile.Read(ref _abandonedStamp);

    /// <summary>Records that a call completed while its operations are still in batches.</summary>
    public void NoteAbandoned() => Interlocked.Increment(ref _abandonedStamp);
}
