using System.Net.Sockets;
using System.Runtime.InteropServices;
using Grid.Formats;

namespace Grid.Transport.Sockets;

/// <summary>Accepts the sockets of one port without using up the process's file descriptors, and backs off while accepting fails.</summary>
/// <remarks>
/// A process without descriptors cannot open a journal, load an assembly or start a thread, and .NET does not recover from the last two.
/// The system always assigns the lowest free descriptor, so closing every connection that gets one of the highest keeps those for other
/// uses. Supports one call at a time.
/// </remarks>
/// <param name="reserveDivisor">The port leaves 1/N of the descriptors free. A more important port leaves fewer.</param>
/// <param name="onShortage">Receives the reason why connections are not accepted, once until the port has had a minute without one.</param>
public sealed partial class AcceptGuard(int reserveDivisor, Action<string> onShortage)
{
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(10, 1000);
    private static readonly TimeSpan QuietTime = TimeSpan.FromMinutes(1);

    private long? _lastShortageAt;

    /// <summary>The bytes that a connection receives before it is closed for lack of descriptors.</summary>
    public byte[] Refusal { get; init; } = [];

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Returns the limit on descriptors, or 0 if there is none. An operator can raise it while the process runs.</summary>
    public Func<long> MaxDescriptors { get; init; } = ReadLimit;

    /// <summary>Returns the next socket that may stay open, or null after the listening socket has been closed.</summary>
    /// <param name="accept">The accept method of the listening socket.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public async ValueTask<Socket?> AcceptAsync(Func<CancellationToken, ValueTask<Socket>> accept, CancellationToken cancellation)
    {
        int failures = 0;
        while (true)
        {
            try
            {
                Socket accepted = await accept(cancellation).ConfigureAwait(false);
                long limit = MaxDescriptors();
                if (limit == 0 || accepted.SafeHandle.DangerousGetHandle() < limit - (limit / reserveDivisor))
                    return accepted;
                Report($"the process is near its limit of {limit} file descriptors");
                Refuse(accepted);
            }
            catch (Exception fault)
                when (fault is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return null;
            }
            catch (SocketException fault) when (fault.SocketErrorCode is SocketError.ConnectionReset or SocketError.ConnectionAborted)
            {
                // The peer reset the connection before it was accepted.
            }
            catch (SocketException fault)
            {
                // The connection stays in the system's queue, so the next attempt would fail at once.
                Report(fault.SocketErrorCode == SocketError.TooManyOpenSockets ? "no file descriptors are left" : fault.Message);
                await Task.Delay(Backoff.GetDelay(++failures), Time, cancellation).ConfigureAwait(false);
            }
        }
    }

    private static long ReadLimit()
    {
        const int LinuxOpenFiles = 7, MacOpenFiles = 8;
        Span<ulong> softAndHard = stackalloc ulong[2];
        bool isKnown = Environment.Is64BitProcess && (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS())
            && GetResourceLimit(OperatingSystem.IsLinux() ? LinuxOpenFiles : MacOpenFiles, softAndHard) == 0;
        return isKnown && softAndHard[0] <= int.MaxValue ? (long)softAndHard[0] : 0;
    }

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetResourceLimit(int resource, Span<ulong> limits);

    private void Refuse(Socket accepted)
    {
        using (accepted)
        {
            if (Refusal.Length == 0)
                return;
            SocketTuning.TrySetLinger(accepted, resetsOnClose: false);
            accepted.Send(Refusal, SocketFlags.None, out _);
        }
    }

    private void Report(string reason)
    {
        if (_lastShortageAt is not { } last || Time.GetElapsedTime(last) >= QuietTime)
            onShortage(reason);
        _lastShortageAt = Time.GetTimestamp();
    }
}
