using System.Runtime.InteropServices;
using System.Text;
using Grid.Server;
using Microsoft.Win32.SafeHandles;

namespace Grid.Harness.Networks;

/// <summary>A Linux network interface whose Ethernet frames this process reads and writes. Disposing it removes the interface.</summary>
internal sealed partial class TapDevice : IDisposable
{
    private const string Driver = "/dev/net/tun";
    private const nuint SetInterface = 0x400454CA;
    private const short TapWithoutPacketInfo = 0x1002;
    private const short Readable = 1;
    private const int NameBytes = 16;
    private const int RequestBytes = 40;

    private readonly SafeFileHandle _file;

    /// <summary>Creates an interface in the namespace of this process.</summary>
    /// <exception cref="CommandException">The interface cannot be created.</exception>
    public TapDevice(string name)
    {
        if (!File.Exists(Driver))
            throw new CommandException(ExitCode.Usage, $"delay and packet loss need {Driver}; load the kernel module tun.");
        Name = name;
        _file = File.OpenHandle(Driver, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        byte[] request = new byte[RequestBytes];
        Encoding.ASCII.GetBytes(name, request.AsSpan(0, NameBytes - 1));
        BitConverter.TryWriteBytes(request.AsSpan(NameBytes), TapWithoutPacketInfo);
        if (Control(_file, SetInterface, request) == 0)
            return;
        string reason = Marshal.GetLastPInvokeErrorMessage();
        _file.Dispose();
        throw new CommandException(ExitCode.Failed, $"cannot create the network interface {name}: {reason}.");
    }

    public string Name { get; }

    /// <summary>Waits until any device has a frame, with a timeout that is finer than a millisecond.</summary>
    /// <param name="devices">The devices.</param>
    /// <param name="timeout">The longest wait.</param>
    /// <param name="hasFrame">Receives for each device whether <see cref="Receive(Span{byte})"/> can be called.</param>
    public static void WaitForAny(ReadOnlySpan<TapDevice> devices, TimeSpan timeout, Span<bool> hasFrame)
    {
        Span<PollRequest> requests = stackalloc PollRequest[devices.Length];
        for (int i = 0; i < devices.Length; i++)
            requests[i] = new((int)devices[i]._file.DangerousGetHandle(), Readable, 0);
        (long seconds, long ticks) = Math.DivRem(Math.Max(timeout.Ticks, 0), TimeSpan.TicksPerSecond);
        _ = PollPrecisely(requests, (nuint)requests.Length, [seconds, ticks * TimeSpan.NanosecondsPerTick], signalMask: 0);
        for (int i = 0; i < devices.Length; i++)
            hasFrame[i] = (requests[i].ReturnedEvents & Readable) != 0;
    }

    /// <summary>Waits for a frame without a timeout, and returns its length, or 0 if the read has failed.</summary>
    public int Receive(Span<byte> frame) => (int)Math.Max(Read(_file, frame, frame.Length), 0);

    /// <summary>Waits for a frame, and returns its length, or 0 if none has arrived in time.</summary>
    public int Receive(Span<byte> frame, int timeoutMs)
    {
        PollRequest request = new((int)_file.DangerousGetHandle(), Readable, 0);
        return Poll(ref request, 1, timeoutMs) > 0 ? Receive(frame) : 0;
    }

    /// <summary>Sends a frame. It is lost if the interface is down.</summary>
    public void Send(ReadOnlySpan<byte> frame) => _ = Write(_file, frame, frame.Length);

    public void Dispose() => _file.Dispose();

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, nuint command, Span<byte> request);

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(ref PollRequest request, nuint count, int timeoutMs);

    [LibraryImport("libc", EntryPoint = "ppoll")]
    private static partial int PollPrecisely(Span<PollRequest> requests, nuint count, ReadOnlySpan<long> timeout, nint signalMask);

    [LibraryImport("libc", EntryPoint = "read")]
    private static partial nint Read(SafeFileHandle file, Span<byte> buffer, nint length);

    [LibraryImport("libc", EntryPoint = "write")]
    private static partial nint Write(SafeFileHandle file, ReadOnlySpan<byte> buffer, nint length);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct PollRequest(int Descriptor, short Events, short ReturnedEvents);
}
