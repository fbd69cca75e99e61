using System.Runtime.InteropServices;

namespace Grid.Server.Terminals;

/// <summary>Converts Ctrl-C, SIGTERM and SIGHUP to cancellation. A second Ctrl-C or SIGTERM exits immediately.</summary>
internal sealed class Interruption : IDisposable
{
    private readonly CancellationTokenSource _cancellation = new();
    private readonly PosixSignalRegistration[] _signals;

    public Interruption() => _signals = [
        PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal),
        PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal),
        PosixSignalRegistration.Create(PosixSignal.SIGHUP, OnSignal),
    ];

    public CancellationToken Token => _cancellation.Token;

    public void Dispose()
    {
        foreach (PosixSignalRegistration signal in _signals)
            signal.Dispose();
        _cancellation.Dispose();
    }

    internal void OnSignal(PosixSignalContext signal)
    {
        signal.Cancel = true;

        // Both the shell and the kernel send SIGHUP when a terminal closes, so a repeated SIGHUP must not force an exit.
        if (_cancellation.IsCancellationRequested && signal.Signal != PosixSignal.SIGHUP)
            Environment.Exit(ExitCode.Interrupted);
        _cancellation.Cancel();
    }
}
