using System.Buffers;
using System.Globalization;
using System.IO.Pipelines;
using Grid.Silo.Following;

namespace Grid.Silo.Psync;

/// <summary>The connection on which a primary of the source sends its snapshot and its commands to Grid, as to a replica.</summary>
internal sealed class ReplicaLink : IDisposable
{
    /// <summary>The size of the spool. When it is full, the link stops reading, and the source buffers up to its own limit.</summary>
    private const int MaxSpooledBytes = 64 << 20;
    private const int SegmentBytes = 64 << 10;
    private const int MinReceiveBytes = 4 << 10;

    /// <summary>Valkey sends a snapshot in the newest format that the replica's version can read. Redis rejects the option.</summary>
    private const string ValkeyVersion = "9.0.0";

    /// <summary>The default of <c>repl-timeout</c>. A primary sends something at least every 10 s.</summary>
    private static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(60);

    private readonly SourceConnection _connection;
    private readonly Pipe _spool = new(new PipeOptions(
        pauseWriterThreshold: MaxSpooledBytes, resumeWriterThreshold: MaxSpooledBytes - (1 << 20), minimumSegmentSize: SegmentBytes,
        useSynchronizationContext: false));

    private SequencePosition? _returned;
    private IOException? _failure;

    private ReplicaLink(SourceConnection connection, string id, long? snapshotOffset) =>
        (_connection, ReplicationId, SnapshotOffset) = (connection, id, snapshotOffset);

    public string ReplicationId { get; }

    /// <summary>The offset of the snapshot that precedes the commands, or null if the primary continues at the requested offset.</summary>
    public long? SnapshotOffset { get; }

    /// <summary>Performs the handshake.</summary>
    /// <param name="layout">The source.</param>
    /// <param name="primary">The server.</param>
    /// <param name="resumeOffset">Returns the offset up to which the server's stream is applied, or null to request a snapshot.</param>
    /// <param name="cancellation">Ends the handshake.</param>
    /// <exception cref="FollowException">The server does not allow replicas.</exception>
    public static async Task<ReplicaLink> OpenAsync(
        SourceLayout layout, SourcePrimary primary, Func<SourceInfo, long?> resumeOffset, CancellationToken cancellation)
    {
        SourceConnection connection = await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false);
        try
        {
            await layout.ConfirmAsync(connection, cancellation).ConfigureAwait(false);
            SourceInfo info = await SourceInfo.ReadAsync(connection, "replication", cancellation).ConfigureAwait(false);

            // Without a listening port, Sentinel cannot reach this replica, and so never promotes it.
            await connection.TryCallAsync(["REPLCONF", "capa", "eof", "capa", "psync2", "capa", "lz4"], cancellation).ConfigureAwait(false);
            await connection.TryCallAsync(["REPLCONF", "version", ValkeyVersion], cancellation).ConfigureAwait(false);
            connection.Timeout = SilenceTimeout;
            object[] request = resumeOffset(info) is { } applied ? ["PSYNC", info.ReplicationId, applied + 1] : ["PSYNC", "?", -1];
            SourceReply reply = await connection.TryCallAsync(request, cancellation).ConfigureAwait(false);
            return reply.Text.Split(' ') switch
            {
                ["FULLRESYNC", var id, var offset] => new ReplicaLink(connection, id, long.Parse(offset, CultureInfo.InvariantCulture)),

                // Another ID means a failover after INFO, which may have lost changes that some shards have applied.
                ["CONTINUE", var id] when id == info.ReplicationId => new ReplicaLink(connection, id, snapshotOffset: null),
                ["NOPERM", ..] or ["ERR", "unknown", "command", ..] => throw new FollowException(
                    $"{primary.Address} refused PSYNC: {reply.Text.TrimEnd('.', ' ')}. Allow it, or follow with --option mode=scan."),
                _ => throw new IOException($"{primary.Address} cannot serve a replica now: {reply.Text}"),
            };
        }
        catch
        {
            connection.Dispose();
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

    /// <summary>Like <see cref="ReadAsync"/>, but returns nothing instead of waiting.</summary>
    public ReadOnlyMemory<byte> ReadAvailable()
    {
        Release();
        return _spool.Reader.TryRead(out ReadResult result) ? Take(result.Buffer) : default;
    }

    /// <summary>Reports the offset up to which the stream is committed. Calls must not overlap.</summary>
    public Task AcknowledgeAsync(long offset, CancellationToken cancellation)
    {
        _connection.Send("REPLCONF", "ACK", offset);
        return _connection.FlushAsync(cancellation);
    }

    public void Dispose() => _connection.Dispose();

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
