using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Consensus;

/// <summary>Sends calls to the silo at one address over a single connection that is opened on demand.</summary>
/// <remarks>Thread-safe. A failed call may or may not have been received.</remarks>
internal sealed class VoterLink(HostPort address) : IDisposable
{
    private const int CallsMax = 1024;

    private readonly SemaphoreSlim _lock = new(1);
    private volatile Connection? _connection;
    private long _lastCall;
    private long _failedAt;

    /// <summary>
    /// How long a connection may stay silent after a request before it is considered dead. A lost machine or a partition does not close the
    /// connection, and TCP backoff would keep it unusable long after the silo is back.
    /// </summary>
    internal TimeSpan SilenceMax { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The connect timeout.</summary>
    internal TimeSpan ConnectTime { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The delay before reconnecting after a failed attempt.</summary>
    internal TimeSpan RestTime { get; init; }

    /// <summary>The connection middleware, such as TLS; null for a plain socket.</summary>
    internal VoterConnector? Connector { get; init; }

    /// <summary>Whether the reconnect delay is in effect.</summary>
    public bool Rests => Volatile.Read(ref _failedAt) is var failedAt and not 0 && Stopwatch.GetElapsedTime(failedAt) < RestTime;

    /// <summary>Whether the connection is open.</summary>
    public bool IsOpen => _connection is { IsOver: false };

    /// <summary>The silo port that the address has reported because it is a gateway, or null.</summary>
    public int? SiloPortBehind => _connection?.SiloPortBehind;

    /// <summary>Returns whether an exception of a call means that the silo was not reached in time.</summary>
    public static bool IsFailure(Exception failure) =>
        failure is IOException or SocketException or ObjectDisposedException or OperationCanceledException;

    /// <summary>Sends a frame and returns the contents of the response.</summary>
    /// <exception cref="IOException">The connection failed.</exception>
    /// <exception cref="OperationCanceledException">The call timed out.</exception>
    public async Task<byte[]> CallAsync(VoterFrameKind kind, Action<PooledBuffer> write, CancellationToken cancellation)
    {
        long call = Interlocked.Increment(ref _lastCall);
        Connection connection = await WriteAsync(call, kind, write, cancellation).ConfigureAwait(false);
        return await connection.AnswerAsync(call, SilenceMax, cancellation).ConfigureAwait(false);
    }

    /// <summary>Sends a frame that has no response.</summary>
    /// <inheritdoc cref="CallAsync" path="/exception"/>
    public Task SendAsync(VoterFrameKind kind, Action<PooledBuffer> write, CancellationToken cancellation) =>
        WriteAsync(call: 0, kind, write, cancellation);

    /// <summary>Closes the connection. The next call resolves the address again.</summary>
    public void Disconnect() => _connection?.Dispose();

    public void Dispose()
    {
        _connection?.Dispose();
        _lock.Dispose();
    }

    private async Task<Connection> WriteAsync(long call, VoterFrameKind kind, Action<PooledBuffer> write, CancellationToken cancellation)
    {
        PooledBuffer frame = VoterFrame.Begin(call, kind);
        try
        {
            write(frame);
            VoterFrame.End(frame);
            await _lock.WaitAsync(cancellation).ConfigureAwait(false);
            try
            {
                if (_connection is not { IsOver: false } connection)
                    _connection = connection = await ConnectAsync(cancellation).ConfigureAwait(false);
                if (call != 0)
                    connection.Expect(call);
                await connection.Stream.WriteAsync(frame.Memory, cancellation).ConfigureAwait(false);
                return connection;
            }
            catch
            {
                // A partial frame may have been sent, so the connection is unusable.
                _connection?.Dispose();
                throw;
            }
            finally
            {
                _lock.Release();
            }
        }
        finally
        {
            frame.Release();
        }
    }

    private async Task<Connection> ConnectAsync(CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(ConnectTime);
        Socket socket = ClosedPorts.CreateSocket();
        Stream? stream = null;
        try
        {
            await ReachAsync(socket, deadline.Token).ConfigureAwait(false);
            stream = Connector is null
                ? new NetworkStream(socket, ownsSocket: true)
                : await Connector.OpenAsync(socket, deadline.Token).ConfigureAwait(false);
            await stream.WriteAsync(VoterFrame.Opening.ToArray(), deadline.Token).ConfigureAwait(false);
            return new Connection(stream);
        }
        catch (Exception failure)
        {
            stream?.Dispose();
            socket.Dispose();
            Volatile.Write(ref _failedAt, Stopwatch.GetTimestamp());
            if (failure is SocketException unreachable)
                throw new IOException($"{address}: {unreachable.Message}", unreachable);
            throw;
        }
    }

    /// <summary>Connects a socket. A cancellation can dispose it.</summary>
    /// <remarks>
    /// Voters usually start at different times. If an address refuses at once, the socket's awaitable methods capture a stack trace with
    /// line numbers, and the libraries and symbols for that stay loaded: 3 MiB.
    /// </remarks>
    private async Task ReachAsync(Socket socket, CancellationToken cancellation)
    {
        if (!IPAddress.TryParse(address.Host, out IPAddress? literal))
        {
            await socket.ConnectAsync(address.Host, address.Port, cancellation).ConfigureAwait(false);
            return;
        }

        TaskCompletionSource completed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using SocketAsyncEventArgs attempt = new() { RemoteEndPoint = new IPEndPoint(literal, address.Port) };
        attempt.Completed += (_, _) => completed.SetResult();
        if (socket.ConnectAsync(attempt))
        {
            using (cancellation.Register(socket.Dispose))
                await completed.Task.ConfigureAwait(false);
        }

        cancellation.ThrowIfCancellationRequested();
        if (attempt.SocketError != SocketError.Success)
            throw new SocketException((int)attempt.SocketError);
    }

    /// <summary>A connection and its pending calls.</summary>
    private sealed class Connection : IDisposable
    {
        private readonly ConcurrentDictionary<long, TaskCompletionSource<byte[]>> _calls = new();
        private volatile Exception? _end;
        private long _receivedAt = Stopwatch.GetTimestamp();

        public Connection(Stream stream)
        {
            Stream = stream;
            _ = Task.Run(ReadAsync);
        }

        public Stream Stream { get; }

        public bool IsOver => _end is not null;

        public int? SiloPortBehind { get; private set; }

        public void Expect(long call)
        {
            if (_calls.Count >= CallsMax)
                throw new IOException($"{CallsMax} calls are already waiting for a response.");
            _calls[call] = new TaskCompletionSource<byte[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        public async Task<byte[]> AnswerAsync(long call, TimeSpan silenceMax, CancellationToken cancellation)
        {
            long askedAt = Stopwatch.GetTimestamp();
            try
            {
                if (_end is { } end)
                    throw new IOException(end.Message, end);
                return await _calls[call].Task.WaitAsync(cancellation).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (Volatile.Read(ref _receivedAt) < askedAt && Stopwatch.GetElapsedTime(askedAt) >= silenceMax)
            {
                Dispose();
                throw;
            }
            finally
            {
                _calls.TryRemove(call, out _);
            }
        }

        public void Dispose()
        {
            _end ??= new IOException("The connection was aborted.");
            Stream.Dispose();
        }

        private async Task ReadAsync()
        {
            Exception end = new IOException("The silo closed the connection.");
            try
            {
                using BufferedStream buffered = new(Stream, 16 * 1024);
                while (await VoterFrame.ReadAsync(buffered, CancellationToken.None).ConfigureAwait(false) is { } frame)
                {
                    Volatile.Write(ref _receivedAt, Stopwatch.GetTimestamp());
                    if (frame is { Kind: VoterFrameKind.WrongPort, Contents.Length: sizeof(int) })
                    {
                        SiloPortBehind = BinaryPrimitives.ReadInt32LittleEndian(frame.Contents);
                        throw new IOException($"This is a gateway port; the silo port is {SiloPortBehind}.");
                    }

                    if (_calls.TryGetValue(frame.Call, out TaskCompletionSource<byte[]>? call))
                        call.TrySetResult(frame.Contents);
                }
            }
            catch (Exception failure) when (failure is IOException or ObjectDisposedException or SocketException or MalformedException)
            {
                end = failure;
            }

            _end = end;
            Stream.Dispose();
            foreach (TaskCompletionSource<byte[]> call in _calls.Values)
                call.TrySetException(new IOException(end.Message, end));
        }
    }
}
