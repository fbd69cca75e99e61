using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Silo;
using Grid.Streams;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// Two silos with one shard, shared by the tests that compare sync traffic with its counters. Each test sets its own settings.
/// </summary>
public sealed class TalliedSilos : StartedSilos
{
    internal const int ChunkBytes = 128 << 10;
    private const int EntriesMax = 100;

    public TalliedSilos()
        : this(new Tally())
    {
    }

    private TalliedSilos(Tally tally)
        : base(2, static options => Configure(options, shards: 1), tally) => Tally = tally;

    internal Tally Tally { get; }

    internal static void Configure(GridOptions options, int shards)
    {
        options.ShardCount = shards;
        options.Replicas = 1;
        options.SyncWindowMs = 20;
        options.ReplicaTimeoutMs = 20_000;
        options.SnapshotChunkBytes = ChunkBytes;
        options.Compression = ReplicationCompression.None;
    }

    /// <summary>Applies the settings and writes the given entries. Data left by other tests is negligible.</summary>
    internal async Task<GridCluster> WithAsync(int entries, int bytes, Action<GridOptions> change)
    {
        await Cluster.ChangeAsync(copies: 2, change);
        await LoadAsync(Cluster, entries, bytes);
        RawClient client = new(Cluster.Client, Cluster.Shards);
        for (int key = entries; key < EntriesMax; key++)
            Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), await client.SetAsync(key, "-"));
        return Cluster;
    }

    internal static async Task LoadAsync(GridCluster cluster, int entries, int bytes)
    {
        RawClient client = new(cluster.Client, cluster.Shards);
        for (int key = 0; key < entries; key++)
            Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), await client.SetAsync(key, new string((char)('a' + (key % 26)), bytes)));
    }
}

/// <summary>Observes the traffic on snapshot streams.</summary>
internal sealed class Tally : IGridStreamFaults
{
    private long _bytes;
    private long _payload;
    private long _pieces;
    private long _ends;
    private long _endsAt;
    private Loss? _loss;

    /// <summary>Drops the pieces of the next sync from one on, until a heartbeat reveals the loss to the replica.</summary>
    /// <param name="first">The number of the first lost piece.</param>
    /// <param name="onLoss">Runs when that piece is dropped.</param>
    /// <param name="onHeartbeat">Runs before the heartbeat is delivered.</param>
    public void LosePieces(long first, Action onLoss, Action onHeartbeat) =>
        Volatile.Write(ref _loss, new Loss(first, onLoss, onHeartbeat));

    public long Bytes => Interlocked.Read(ref _bytes);

    public long PayloadBytes => Interlocked.Read(ref _payload);

    public long Pieces => Interlocked.Read(ref _pieces);

    public long Ends => Interlocked.Read(ref _ends);

    /// <summary>The payload length, according to the latest end item.</summary>
    public long EndsAtByte => Interlocked.Read(ref _endsAt);

    public GridStreamFault OnItem(StreamId streamId, ReadOnlySpan<byte> bytes)
    {
        if (streamId.GetNamespace() != GridConstants.SnapshotStreams)
            return default;
        LinkItem item = LinkItem.Read(bytes, out ReadOnlySpan<byte> body);
        Interlocked.Add(ref _bytes, bytes.Length);
        if (item.Kind == LinkItemKind.SnapshotChunk)
        {
            Interlocked.Add(ref _payload, body.Length);
            Interlocked.Increment(ref _pieces);
            if (IsLost(item.Sequence, isHeartbeat: body.IsEmpty))
                return new GridStreamFault(GridStreamFaultKind.Drop, 0);
        }
        else if (item.Kind == LinkItemKind.SnapshotEnd)
        {
            Interlocked.Exchange(ref _endsAt, item.B);
            Interlocked.Increment(ref _ends);
        }

        return default;
    }

    private bool IsLost(long piece, bool isHeartbeat)
    {
        if (Volatile.Read(ref _loss) is not { } loss || piece < loss.First)
            return false;
        if (piece == loss.First)
        {
            loss.OnLoss();
            return true;
        }

        if (!isHeartbeat)
            return true;
        Volatile.Write(ref _loss, null);
        loss.OnHeartbeat();
        return false;
    }

    private sealed record Loss(long First, Action OnLoss, Action OnHeartbeat);
}
