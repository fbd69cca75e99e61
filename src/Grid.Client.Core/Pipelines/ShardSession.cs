using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>One pipeline for each shard, with its direct reads and a client ID of its own. Thread-safe.</summary>
/// <remarks>Sessions share no batch, window or order, so a slow database does not delay the keyspaces of another session.</remarks>
internal sealed class ShardSession
{
    private readonly OperationDispatcher _dispatcher;
    private readonly ShardSet _shards;
    private readonly CrossShardOrder _order;
    private readonly ReadGates _gates;
    private readonly DirectReads _reads;
    private readonly int _firstSlot;

    /// <summary>Whether each shard has had a write since it was last seen idle, or null if no write waits for a database.</summary>
    private readonly bool[]? _hasWrites;

    public ShardSession(OperationDispatcher dispatcher, ShardSet shards, SessionKind kind, BatchAddress address)
    {
        _dispatcher = dispatcher;
        _shards = shards;
        _order = shards.CrossShard;
        ClientId = address.Client;
        _hasWrites = kind == SessionKind.Storing ? new bool[address.ShardCount] : null;
        _firstSlot = (int)kind * address.ShardCount;
        _gates = new ReadGates(address.ShardCount);
        Pipelines = new ShardPipeline[address.ShardCount];
        for (int shard = 0; shard < Pipelines.Length; shard++)
            Pipelines[shard] = new ShardPipeline(dispatcher, address with { Shard = shard }, _gates, shards, _firstSlot + shard);
        _reads = new DirectReads(dispatcher, Pipelines, _gates, kind);
    }

    public ulong ClientId { get; }

    public ShardPipeline[] Pipelines { get; }

    /// <summary>Returns whether no admitted operation involves a shard, so that a read of its primary overtakes none.</summary>
    public bool IsIdle(int shard) => !_order.Involves(_firstSlot + shard) && _gates.IsIdle(shard);

    /// <summary>Returns the admitted operations that a read of a key would overtake if this process answered it.</summary>
    public EarlierCalls FindEarlier(int shard, string keyspace, ReadOnlySpan<byte> key)
    {
        if (IsIdle(shard))
            return EarlierCalls.None;

        // An operation enters its pipeline before it gives up its claim.
        return _order.IsClaimed(_firstSlot + shard, keyspace, key) ? EarlierCalls.Any : Pipelines[shard].Keys.Find(key);
    }

    /// <summary>Starts an operation on the shard of its key.</summary>
    public void Start(int shard, PendingOperation operation, int index, in Operation data)
    {
        if (_hasWrites is not null && TryDetour(shard, operation, index, data))
            return;
        if (_order.TryTake(_firstSlot + shard, operation, index, data))
            return;
        if (_firstSlot == 0 && _dispatcher.LeasedCache is { IsInUse: true } cache && LeasedReads.AllowsCache(operation)
            && cache.BeginFill(_shards, shard, operation, index, data) is { } fill)
        {
            Pipelines[shard].Enqueue(fill, 0, data with { Flags = OperationFlags.ForCache });
        }
        else if (!_reads.TryStart(shard, operation, index, data))
        {
            Pipelines[shard].Enqueue(operation, index, data);
        }
    }

    public void Tick(long now)
    {
        _reads.Tick(now);
        for (int shard = 0; shard < Pipelines.Length; shard++)
        {
            // A pipeline whose gate is open has no operations.
            if (_gates.IsClosed(shard))
                Pipelines[shard].Tick(now);
        }
    }

    /// <summary>Fails all pending operations at client shutdown.</summary>
    public void Close()
    {
        _reads.Tick(long.MaxValue);
        foreach (ShardPipeline pipeline in Pipelines)
            pipeline.Close();
    }

    private bool TryDetour(int shard, PendingOperation operation, int index, in Operation data)
    {
        if (operation.IsWrite)
            _hasWrites![shard] = true;
        else if (_hasWrites![shard] && IsIdle(shard))
            _hasWrites[shard] = false;
        return _hasWrites[shard] && _dispatcher.Detours.TryStart(_order, _firstSlot + shard, operation, index, data, _gates.IsClosed(shard));
    }
}
