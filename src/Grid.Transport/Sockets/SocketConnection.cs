using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Transport.Sockets;

/// <summary>
/// A TCP connection on which the writing thread sends and the reading thread receives. Orleans' own sockets pass each message through a
/// pipe to another thread, which costs more than executing a small request.
/// </summary>
public sealed class SocketConnection : DefaultConnectionContext
{
    private readonly Socket _socket;
    private readonly CancellationTokenSource _closed = new();
    private readonly SocketReader _reader;
    private readonly SocketWriter _writer;
    private readonly ISocketWatcher? _watcher;
    private int _isAborted;

    /// <summary>Takes ownership of a connected socket.</summary>
    /// <param name="socket">The socket.</param>
    /// <param name="watcher">Watches the socket, or is null to use the asynchronous I/O of .NET.</param>
    public SocketConnection(Socket socket, ISocketWatcher? watcher = null)
        : base($"grid-{Guid.NewGuid():N}")
    {
        _socket = socket;
        _watcher = watcher;
        LocalEndPoint = Unmapped(socket.LocalEndPoint);
        RemoteEndPoint = Unmapped(socket.RemoteEndPoint);
        ConnectionClosed = _closed.Token;
        socket.Blocking = false;
        _reader = new SocketReader(socket, Abort);
        _writer = new SocketWriter(socket, Abort);
        Transport = new DuplexPipe(_reader, _writer);
        watcher?.Watch(socket, _reader);
    }

    /// <summary>Whether the peer has closed the connection and all its bytes have been received. Do not use this during a read.</summary>
    public bool IsClosedByPeer
    {
        get
        {
            try
            {
                return _socket.Poll(0, SelectMode.SelectRead) && _socket.Available == 0;
            }
            catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
            {
                return true;
            }
        }
    }

    /// <summary>Whether the connection has failed or was closed here. If not, the end of its input is an orderly close.</summary>
    public bool IsAborted => Volatile.Read(ref _isAborted) != 0;

    /// <summary>
    /// How long recently sent bytes have waited in the network's queues, or null if that is unknown. The peer's kernel acknowledges them,
    /// so this mostly excludes the time that either process waits for a CPU.
    /// </summary>
    public TimeSpan? QueueDelay => TcpInfo.ReadQueueDelay(_socket);

    /// <summary>Connects to an endpoint.</summary>
    /// <exception cref="SocketException">The endpoint is unreachable or refused the connection.</exception>
    public static Task<SocketConnection> ConnectAsync(IPEndPoint address, CancellationToken cancellation) =>
        ConnectAsync(address, SocketSettings.Default, cancellation);

    /// <summary>Connects to an endpoint with the given TCP options.</summary>
    /// <exception cref="SocketException">The endpoint is unreachable or refused the connection.</exception>
    public static async Task<SocketConnection> ConnectAsync(IPEndPoint address, SocketSettings settings, CancellationToken cancellation)
    {
        Socket socket = new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            settings.Apply(socket);
            await socket.ConnectAsync(address, cancellation).ConfigureAwait(false);
            return new SocketConnection(socket);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Connects to an endpoint and passes the socket to <paramref name="watcher"/>.</summary>
    /// <remarks>
    /// The call blocks a thread of its own while it connects. After an asynchronous connect, .NET would also watch the socket for as long
    /// as it is open, and wake a thread for each message.
    /// </remarks>
    /// <exception cref="SocketException">The endpoint is unreachable or refused the connection.</exception>
    public static async Task<SocketConnection> ConnectAsync(
        IPEndPoint address, SocketSettings settings, ISocketWatcher watcher, CancellationToken cancellation)
    {
        Socket socket = new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            settings.Apply(socket);
            Task connecting = Task.Factory.StartNew(
                () => socket.Connect(address), cancellation, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            using (cancellation.UnsafeRegister(static pending => ((Socket)pending!).Dispose(), socket))
                await connecting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
            await connecting.ConfigureAwait(false);
            return new SocketConnection(socket, watcher);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Resumes reads on the thread that finds the socket readable. On a loop, the reader must never block from now on.</summary>
    public void ReadInline() => _reader.RunInline();

    /// <summary>Lets the loop of a lane read the socket from now on.</summary>
    public void MoveToLane(int lane) => _watcher?.MoveToLane(_reader, lane);

    /// <summary>Makes reads independent of the socket's loop, for a reader that gains nothing from it.</summary>
    public void LeaveLoop() => _reader.LeaveLoop();

    /// <summary>
    /// Prepares the connection for Orleans, which reads on the thread pool. It flushes after every few messages, and relies on the
    /// transport to combine them.
    /// </summary>
    public void PrepareForOrleans()
    {
        LeaveLoop();
        _writer.Coalesces = true;
    }

    /// <summary>
    /// Makes the next writes wait for the close, for at most 200 ms, so that the peer receives the last bytes together with the end of the
    /// stream. It has no effect on systems other than Linux.
    /// </summary>
    public void HoldOutputUntilClose()
    {
        const int TcpCork = 3;
        try
        {
            if (Epoll.IsSupported)
                _socket.SetRawSocketOption((int)ProtocolType.Tcp, TcpCork, BitConverter.GetBytes(1));
        }
        catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
        {
            // The connection has closed, or the end follows the bytes separately.
        }
    }

    /// <summary>Makes the close reset the connection. The system would otherwise send its unsent bytes when the link returns.</summary>
    internal void DiscardOutputOnClose()
    {
        try
        {
            SocketTuning.TrySetLinger(_socket, resetsOnClose: true);
        }
        catch (ObjectDisposedException)
        {
            // The connection has closed.
        }
    }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        if (Interlocked.Exchange(ref _isAborted, 1) != 0)
            return;

        // The flushes of these bytes have completed, so they must not wait for the thread pool any longer.
        _writer.SendDeferred();
        try
        {
            _socket.Shutdown(SocketShutdown.Both);
        }
        catch (SocketException)
        {
            // The peer has already reset the connection.
        }

        LeaveLoop();
        _socket.Dispose();
        _ = _closed.CancelAsync();
    }

    public override ValueTask DisposeAsync()
    {
        Abort();
        return base.DisposeAsync();
    }

    /// <summary>A dual-mode socket reports IPv4 addresses in IPv6 form, which middleware does not expect.</summary>
    private static EndPoint? Unmapped(EndPoint? point) =>
        point is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped ? new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port) : point;
}
