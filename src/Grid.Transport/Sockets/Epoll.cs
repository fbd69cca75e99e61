using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Grid.Transport.Sockets;

/// <summary>An edge-triggered Linux epoll instance that reports readable sockets: https://man7.org/linux/man-pages/man7/epoll.7.html.</summary>
/// <remarks>
/// One thread calls <see cref="Wait"/> and reads its events. Only that thread may dispose the instance, because a wait holds no reference
/// to the handle. The other methods are thread-safe.
/// </remarks>
internal sealed partial class Epoll : IDisposable
{
    /// <summary>The id of the event that <see cref="Interrupt"/> causes.</summary>
    public const long InterruptId = 0;

    /// <summary>The maximum number of events that one wait returns.</summary>
    private const int MaxEvents = 64;

    private const int CloseOnExec = 0x80000, Interrupted = 4, AddOperation = 1, DeleteOperation = 2, ModifyOperation = 3;
    private const uint Readable = 0x1, Failed = 0x8, HungUp = 0x10, PeerClosed = 0x2000, OneShot = 1u << 30, EdgeTriggered = 1u << 31;

    /// <summary>An <c>epoll_event</c> is 4 bytes of flags and 8 bytes of data, with padding between them except on x64.</summary>
    private static readonly int EventBytes = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? 12 : 16;

    private readonly SafeFileHandle _handle;
    private readonly SafeFileHandle _interrupt;
    private readonly byte[] _events = new byte[MaxEvents * EventBytes];

    /// <exception cref="Win32Exception">The process has reached a limit, such as that of its open files.</exception>
    public Epoll()
    {
        _handle = new SafeFileHandle(Check(EpollCreate(CloseOnExec)), ownsHandle: true);
        _interrupt = new SafeFileHandle(Check(EventFd(0, CloseOnExec)), ownsHandle: true);
        if (!TryAdd(_interrupt, InterruptId))
            throw new Win32Exception(Marshal.GetLastPInvokeError());
    }

    /// <summary>Whether sockets use Linux's own calls. <c>GRID_PORTABLE_SOCKETS=1</c> selects the code for Windows and macOS.</summary>
    public static bool IsSupported { get; } = OperatingSystem.IsLinux()
        && RuntimeInformation.ProcessArchitecture is Architecture.X64 or Architecture.Arm64
        && Environment.GetEnvironmentVariable("GRID_PORTABLE_SOCKETS") != "1";

    /// <summary>Returns the socket of an event from the last wait, and whether that socket has failed or was closed by its peer.</summary>
    public (long Id, bool HasEnded) this[int index]
    {
        get
        {
            ReadOnlySpan<byte> one = _events.AsSpan(index * EventBytes, EventBytes);
            return (MemoryMarshal.Read<long>(one[^sizeof(long)..]), (MemoryMarshal.Read<uint>(one) & (Failed | HungUp | PeerClosed)) != 0);
        }
    }

    /// <summary>Reports an event with <paramref name="id"/> whenever bytes arrive on a socket, and once for bytes that are waiting.</summary>
    /// <returns>False if the system has reached its limit of watched sockets.</returns>
    public bool TryAdd(SafeHandle socket, long id) => Control(AddOperation, socket, Readable | PeerClosed | EdgeTriggered, id) == 0;

    /// <summary>Reports one event as soon as another instance has any, and then none until <see cref="Rearm"/>.</summary>
    /// <exception cref="Win32Exception">The system has reached its limit of watched sockets.</exception>
    public void AddOnce(Epoll inner) => Check(Control(AddOperation, inner._handle, Readable | OneShot, id: 0));

    /// <summary>Reports one more event for an instance that was passed to <see cref="AddOnce"/>.</summary>
    public void Rearm(Epoll inner) => Check(Control(ModifyOperation, inner._handle, Readable | OneShot, id: 0));

    /// <summary>Undoes <see cref="Rearm"/>, unless its event has been reported.</summary>
    public void Disarm(Epoll inner) => Check(Control(ModifyOperation, inner._handle, OneShot, id: 0));

    /// <summary>Stops watching a socket.</summary>
    public void Remove(SafeHandle socket)
    {
        try
        {
            _ = EpollControl(_handle, DeleteOperation, socket, []);
        }
        catch (ObjectDisposedException)
        {
            // Closing either handle has the same effect.
        }
    }

    /// <summary>Returns the number of events, which may be 0 even if the timeout is <see cref="Timeout.Infinite"/>.</summary>
    public int Wait(int timeoutMs)
    {
        int count = EpollWait((int)_handle.DangerousGetHandle(), _events, MaxEvents, timeoutMs);
        if (count >= 0)
            return count;
        int error = Marshal.GetLastSystemError();
        return error == Interrupted ? 0 : throw new Win32Exception(error);
    }

    /// <summary>Ends the current or the next wait with an event.</summary>
    public void Interrupt() => Check(EventFdWrite(_interrupt, 1));

    public void Dispose()
    {
        _handle.Dispose();
        _interrupt.Dispose();
    }

    private int Control(int operation, SafeHandle watched, uint flags, long id)
    {
        Span<byte> wanted = stackalloc byte[EventBytes];
        MemoryMarshal.Write(wanted, flags);
        MemoryMarshal.Write(wanted[^sizeof(long)..], id);
        return EpollControl(_handle, operation, watched, wanted);
    }

    private static int Check(int result) => result >= 0 ? result : throw new Win32Exception(Marshal.GetLastPInvokeError());

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    private static partial int EpollCreate(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    private static partial int EpollControl(SafeHandle epoll, int operation, SafeHandle socket, ReadOnlySpan<byte> wanted);

    [LibraryImport("libc", EntryPoint = "epoll_wait")]
    private static partial int EpollWait(int epoll, Span<byte> events, int maxEvents, int timeoutMs);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    private static partial int EventFd(uint value, int flags);

    [LibraryImport("libc", EntryPoint = "eventfd_write", SetLastError = true)]
    private static partial int EventFdWrite(SafeHandle counter, ulong value);
}
