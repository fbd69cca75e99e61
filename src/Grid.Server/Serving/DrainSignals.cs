using System.Runtime.InteropServices;
using Grid.Silo;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>
/// Handles SIGTERM and Ctrl-C in addition to the host, which stops the silo. The first signal marks the silo as not ready. The second stops
/// waiting for the shards to be handed over.
/// </summary>
internal sealed partial class DrainSignals : IDisposable
{
    private readonly GridDrain _drain;
    private readonly ILogger _logger;
    private readonly PosixSignalRegistration[] _signals;
    private int _received;

    public DrainSignals(GridDrain drain, ILogger logger)
    {
        _drain = drain;
        _logger = logger;
        _signals = [PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal), PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal)];
    }

    public void Dispose()
    {
        foreach (PosixSignalRegistration signal in _signals)
            signal.Dispose();
    }

    private void OnSignal(PosixSignalContext signal)
    {
        // The host handles the first signal itself. Without this, the second would terminate the process during shutdown.
        signal.Cancel = true;
        if (Interlocked.Increment(ref _received) == 1)
        {
            _drain.Announce();
            return;
        }

        LogEnough(signal.Signal);
        _drain.EndWait();
    }

    [LoggerMessage(EventId = 1501, Level = LogLevel.Warning,
        Message = "Received a second {Signal}; stopping without waiting for the drain to finish")]
    private partial void LogEnough(PosixSignal signal);
}
