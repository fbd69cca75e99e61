using System.Buffers;
using System.Diagnostics;
using System.Globalization;
using System.IO.Pipelines;
using Grid.Following.Links;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>The connection on which a primary of the source sends its snapshot and its commands to Grid, as to a replica.</summary>
/// <remarks>
/// The server must behave as if this replica did not exist, because it can never promote it. The link therefore announces no port,
/// acknowledges no offset, and disconnects when <see cref="ReplicaGuard"/> finds that its presence matters.
/// </remarks>
internal sealed class ReplicaLink : IDisposable
{
    /// <summary>The size of the spool. When it is full, the link stops reading, and the source buffers up to its own limit.</summary>
    private const int MaxSpooledBytes = 64 << 20;
    private const int SegmentBytes = 64 << 10;
    private const int MinReceiveBytes = 4 << 10;

    /// <summary>In <c>CLUSTER SETSLOT</c>, Valkey waits for the acknowledgements of all replicas that are newer than this.</summary>
    private const string UnawaitedVersion = "7.2.0";

    /// <summary>How long a server that shuts down is kept waiting, so that Grid gets its last writes.</summary>
    private static readonly TimeSpan MaxShutdownDelay = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan GuardInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan GuardRetryInterval = TimeSpan.FromSeconds(1);

    /// <summary>The default of <c>repl-timeout</c>. A primary sends something at least every 10 s.</summary>
    private static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(60);

    private readonly SourceConnection _connection;
    private readonly Pipe _spool = new(new PipeOptions(
        pauseWriterThreshold: MaxSpooledBytes, resumeWriterThreshold: MaxSpooledBytes - (1 << 20), minimumSegmentSize: SegmentBytes,
        useSynchronizationContext: false));

    private readonly CancellationTokenSource _disposed = new();
    private object[] _acknowledgement = ["REPLCONF", "ACK", 0];
    private long _applied = -1;
    private SequencePosition? _returned;
    private IOException? _failure;
    private IOException? _receiveFailure;
    private string? _versionGap;

    private ReplicaLink(SourceConnection connection) => _connection = connection;

    public string ReplicationId { get; private set; } = "";

    /// <summary>The offset of the snapshot that precedes the commands, or null if the primary continues at the requested offset.</summary>
    public long? SnapshotOffset { get; private set; }

    /// <summary>Performs the handshake.</summary>
    /// <param name="layout">The source.</param>
    /// <param name="primary">The server.</param>
    /// <param name="resumeOffset">Returns the offset up to which the server's stream is applied, or null to request a snapshot.</param>
    /// <param name="cancellation">Ends the handshake.</param>
    /// <exception cref="FollowException">The server does not allow replicas.</exception>
    public static async Task<ReplicaLink> OpenAsync(
        SourceLayout layout, SourcePrimary primary, Func<SourceInfo, long?> resumeOffset, CancellationToken cancellation)
    {
        ReplicaLink link = new(await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false));
        try
        {
            await link.AttachAsync(layout, primary, resumeOffset, cancellation).ConfigureAwait(false);
            return link;
        }
        catch (Exception failure)
        {
            link.Dispose();
            if (failure is IOException && link._failure is { } reason)
                throw reason;
            throw;
        }
    }

    /// <summary>Copies from the socket to the spool until the connection fails.</summary>
    public async Task ReceiveAsync(CancellationToken cancellation)
    {
        try
        {
            while (true)
            {
                Memory<byte> free = _spool.Writer.GetMemory(MinReceiveBytes);
                _spool.Writer.Advance(await _connection.ReadAsync(free, cancellation).ConfigureAwait(false));
                await _spool.Writer.FlushAsync(cancellation).ConfigureAwait(false);
            }
        }
        catch (IOException failure)
        {
            _receiveFailure = failure;
            Close(failure);
            await _spool.Writer.CompleteAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Ends the connection. The reader gets the reason after the spooled bytes, so that nothing received is lost.</summary>
    public void Close(IOException reason)
    {
        Interlocked.CompareExchange(ref _failure, reason, null);
        _connection.Dispose();
    }

    /// <summary>Makes a waiting <see cref="ReadAsync"/> return nothing.</summary>
    public void WakeReader() => _spool.Reader.CancelPendingRead();

    /// <summary>Returns the next bytes of the spool, which are valid until the next read.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> ReadAsync(CancellationToken cancellation)
    {
        Release();
        ReadResult result = await _spool.Reader.ReadAsync(cancellation).ConfigureAwait(false);
        return result is { IsCompleted: true, Buffer.IsEmpty: true } ? throw _failure! : Take(result.Buffer);
    }

    /// <summary>Like <see cref="ReadAsync"/>, but explains a lost connection, because a source aborts a snapshot without a message.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> ReadSnapshotAsync(CancellationToken cancellation)
    {
        try
        {
            return await ReadAsync(cancellation).ConfigureAwait(false);
        }
        catch (IOException failure) when (failure == _receiveFailure)
        {
            string advice = _versionGap ?? "Common causes are client-output-buffer-limit, a lack of memory, and a key in a newer format.";
            throw new IOException($"The snapshot ended early: {failure.Message.TrimEnd('.')}. Check the source's log. {advice}", failure);
        }
    }

    /// <summary>Like <see cref="ReadAsync"/>, but returns nothing instead of waiting.</summary>
    public ReadOnlyMemory<byte> ReadAvailable()
    {
        Release();
        return _spool.Reader.TryRead(out ReadResult result) ? Take(result.Buffer) : default;
    }

    /// <summary>Records the offset up to which the stream is committed, and sends a heartbeat without it. Calls must not overlap.</summary>
    public Task AcknowledgeAsync(long offset, CancellationToken cancellation)
    {
        Volatile.Write(ref _applied, offset);
        _connection.Send(_acknowledgement);
        return _connection.FlushAsync(cancellation);
    }

    public void Dispose()
    {
        _disposed.Cancel();
        _connection.Dispose();
    }

    private async Task AttachAsync(
        SourceLayout layout, SourcePrimary primary, Func<SourceInfo, long?> resumeOffset, CancellationToken cancellation)
    {
        await layout.ConfirmAsync(_connection, cancellation).ConfigureAwait(false);
        SourceInfo info = await SourceInfo.ReadAsync(_connection, "default", cancellation).ConfigureAwait(false);
        ReplicaGuard guard = new();
        if (await guard.FindObstacleAsync(_connection, info, isAttached: false, cancellation).ConfigureAwait(false) is { } obstacle)
            throw new IOException(obstacle);

        await _connection.TryCallAsync(["REPLCONF", "capa", "eof", "capa", "psync2", "capa", "lz4"], cancellation).ConfigureAwait(false);

        // Redis rejects this option.
        RespReply version = await _connection.TryCallAsync(["REPLCONF", "version", ValkeyRelease.Announced.ToString()], cancellation)
            .ConfigureAwait(false);
        _versionGap = ValkeyRelease.DescribeGap(info);

        // The format of the snapshot is settled by the first heartbeat. An option gets no reply if an acknowledgement follows it.
        if (!version.IsError && primary.IsInCluster)
            _acknowledgement = ["REPLCONF", "version", UnawaitedVersion, "ACK", 0];

        // The server lists Grid as a replica from the request on, and can take long to reply.
        _connection.Timeout = SilenceTimeout;
        _ = GuardAsync(layout, primary, guard, _disposed.Token);
        object[] request = resumeOffset(info) is { } applied ? ["PSYNC", info.ReplicationId, applied + 1] : ["PSYNC", "?", -1];
        RespReply reply = await _connection.TryCallAsync(request, cancellation).ConfigureAwait(false);
        switch (reply.Text.Split(' '))
        {
            case ["FULLRESYNC", var id, var offset]:
                ReplicationId = id;
                SnapshotOffset = long.Parse(offset, CultureInfo.InvariantCulture);
                break;

            // Another ID means a failover after INFO, which may have lost changes that some shards have applied.
            case ["CONTINUE", var id] when id == info.ReplicationId:
                ReplicationId = id;
                break;
            case ["NOPERM", ..] or ["ERR", "unknown", "command", ..]:
                throw new FollowException(
                    $"{primary.Address} refused PSYNC: {reply.Text.TrimEnd('.', ' ')}. Allow it, or follow with --option mode=scan.");
            default:
                throw new IOException($"{primary.Address} cannot serve a replica now: {reply.Text}");
        }
    }

    /// <summary>Closes the link when the server must not have it, or returns when the link is disposed.</summary>
    private async Task GuardAsync(SourceLayout layout, SourcePrimary primary, ReplicaGuard guard, CancellationToken disposed)
    {
        while (!disposed.IsCancellationRequested)
        {
            try
            {
                using SourceConnection connection = await layout.ConnectAsync(primary, disposed).ConfigureAwait(false);
                Close(new IOException(await WaitForObstacleAsync(connection, guard, disposed).ConfigureAwait(false)));
                return;
            }
            catch (Exception failure) when (failure is IOException or OperationCanceledException)
            {
                // A server that is busy with a script refuses INFO, which must not cost a snapshot that is being loaded.
                await Task.Delay(GuardRetryInterval, disposed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task<string> WaitForObstacleAsync(SourceConnection connection, ReplicaGuard guard, CancellationToken cancellation)
    {
        while (true)
        {
            await Task.Delay(GuardInterval, cancellation).ConfigureAwait(false);
            SourceInfo info = await SourceInfo.ReadAsync(connection, "default", cancellation).ConfigureAwait(false);
            if (await guard.FindObstacleAsync(connection, info, isAttached: true, cancellation).ConfigureAwait(false) is not { } obstacle)
                continue;
            long began = Stopwatch.GetTimestamp();
            while (info.IsShuttingDown && Volatile.Read(ref _applied) < info.Offset && Stopwatch.GetElapsedTime(began) < MaxShutdownDelay)
                await Task.Delay(GuardInterval, cancellation).ConfigureAwait(false);
            return obstacle;
        }
    }

    private ReadOnlyMemory<byte> Take(ReadOnlySequence<byte> spooled)
    {
        ReadOnlySequence<byte>.Enumerator segments = spooled.GetEnumerator();
        ReadOnlyMemory<byte> first = default;
        while (first.IsEmpty && segments.MoveNext())
            first = segments.Current;
        _returned = spooled.GetPosition(first.Length);
        return first;
    }

    private void Release()
    {
        if (_returned is { } end)
            _spool.Reader.AdvanceTo(end);
        _returned = null;
    }
}
