using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Grid.Transport.Sockets;

/// <summary>Sends and receives on a non-blocking socket with one system call.</summary>
/// <remarks>
/// On Linux, the calls bypass <see cref="Socket"/>. Its layers leave the CPU's caches between two messages, and then cost as much as
/// executing a small request. Thread-safe.
/// </remarks>
internal static partial class SocketCalls
{
    private const int NoSignal = 0x4000;
    private const int Interrupted = 4;
    private const int WouldBlock = 11;

    /// <summary>Sends as many bytes as the socket accepts without waiting.</summary>
    /// <returns>The number of bytes sent, which is 0 after a failure.</returns>
    /// <exception cref="ObjectDisposedException">The socket is closed.</exception>
    public static int Send(Socket socket, ReadOnlySpan<byte> bytes)
    {
        if (!Epoll.IsSupported)
            return socket.Send(bytes, SocketFlags.None, out _);
        SafeSocketHandle handle = socket.SafeHandle;
        nint sent = Send(Borrow(handle), bytes, bytes.Length, NoSignal);
        handle.DangerousRelease();
        return (int)Math.Max(sent, 0);
    }

    /// <summary>Receives the bytes that have arrived. Use this only if <see cref="Epoll.IsSupported"/>.</summary>
    /// <returns>The number of bytes received, which is 0 at the end of the stream and after an error.</returns>
    /// <exception cref="ObjectDisposedException">The socket is closed.</exception>
    public static int Receive(Socket socket, Span<byte> space, out SocketError error)
    {
        SafeSocketHandle handle = socket.SafeHandle;
        int descriptor = Borrow(handle);
        nint received;
        int code;
        do
        {
            received = Receive(descriptor, space, space.Length, flags: 0);
            code = received < 0 ? Marshal.GetLastSystemError() : 0;
        }
        while (code == Interrupted);

        handle.DangerousRelease();
        error = code switch
        {
            0 => SocketError.Success,
            WouldBlock => SocketError.WouldBlock,
            _ => SocketError.SocketError,
        };
        return (int)Math.Max(received, 0);
    }

    /// <summary>Returns the file descriptor, and keeps it from being closed and reused until the handle is released.</summary>
    private static int Borrow(SafeSocketHandle handle)
    {
        bool isAdded = false;
        handle.DangerousAddRef(ref isAdded);
        return (int)handle.DangerousGetHandle();
    }

    [LibraryImport("libc", EntryPoint = "send")]
    private static partial nint Send(int socket, ReadOnlySpan<byte> bytes, nint length, int flags);

    [LibraryImport("libc", EntryPoint = "recv")]
    private static partial nint Receive(int socket, Span<byte> space, nint length, int flags);
}
