using System.Runtime.CompilerServices;
using Grid.Client.Contracts;
using Grid.Client.Local;
using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>The sessions with the shards of one cluster. Passes admitted operations to them. Thread-safe.</summary>
internal sealed class ShardSet
{
    /// <summary>The number of consecutive writes that are grouped by shard.</summary>
    private const int GroupedWrites = 256;

    private readonly OperationDispatcher _dispatcher;
    private readonly Func<ulong> _newClientId;

    /// <summary>The session of each kind, or null if no keyspace needs it.</summary>
    private readonly ShardSession?[] _sessions = new ShardSession?[KeyspaceSessions.KindCount];
    private volatile KeyspaceSessions _keyspaces = KeyspaceSessions.None;

    public ShardSet(OperationDispatcher dispatcher, ClusterInfo info, Func<ulong> newClientId)
    {
        _dispatcher = dispatcher;
        _newClientId = newClientId;
        Count = info.ShardCount;
        CrossShard = new CrossShardOrder(dispatcher, this);
        AddStores(info);
        Pipelines = _sessions[(int)SessionKind.Memory]!.Pipelines;
    }

    /// <summary>A pipeline for each shard, which also represents the shard. See <see cref="ShardPipeline.For"/>.</summary>
    public ShardPipeline[] Pipelines { get; }

    /// <summary>The pipelines of all sessions.</summary>
    public IEnumerable<ShardPipeline> AllPipelines => _sessions.SelectMany(static session => session?.Pipelines ?? []);

    /// <summary>The client IDs of all sessions.</summary>
    public IEnumerable<ulong> ClientIds => _sessions.OfType<ShardSession>().Select(static session => session.ClientId);

    public CrossShardOrder CrossShard { get; }

    public int Count { get; }

    public SessionKind KindOf(string keyspace) => _keyspaces.KindOf(keyspace);

    public ShardSession SessionOf(string keyspace) => _sessions[(int)KindOf(keyspace)]!;

    /// <summary>Returns the pipeline that has a <see cref="ShardPipeline.Slot"/>.</summary>
    public ShardPipeline PipelineAt(int slot) => _sessions[slot / Count]!.Pipelines[slot % Count];

    public ShardPipeline PipelineOf(CallKey key) => SessionOf(key.Keyspace).Pipelines[key.ShardIn(_dispatcher.Routing, Count)];

    /// <summary>Returns whether the keys of a call are on several shards or in several sessions.</summary>
    public bool CrossesPipelines(ReadOnlySpan<CallKey> keys)
    {
        for (int i = 1; i < keys.Length; i++)
        {
            if (KindOf(keys[i].Keyspace) != KindOf(keys[0].Keyspace))
                return true;
        }

        return CallKey.CrossShards(keys, _dispatcher.Routing, Count);
    }

    /// <summary>Returns whether <see cref="AddStores"/> would move a keyspace. An abandoned write could then lose its order.</summary>
    public bool CanAddStores(ClusterInfo info) =>
        _keyspaces.With(info) != _keyspaces && !AllPipelines.Any(static pipeline => pipeline.HasAbandonedWrite);

    /// <summary>Moves the keyspaces that have got backing stores to their sessions. No operation may be outstanding.</summary>
    public void AddStores(ClusterInfo info)
    {
        KeyspaceSessions keyspaces = _keyspaces.With(info);
        foreach (SessionKind kind in keyspaces.UsedKinds)
            _sessions[(int)kind] ??= new(_dispatcher, this, kind, new BatchAddress(0, Count, _newClientId(), _dispatcher.Routing.Version));
        _keyspaces = keyspaces;
    }

    /// <summary>Starts an operation on the shard of its key.</summary>
    public void Start(PendingOperation operation, int index, in Operation data) =>
        SessionOf(operation.Keyspace).Start(_dispatcher.Routing.ShardOf(operation.Keyspace, data.Key, Count), operation, index, data);

    /// <summary>Starts the operations of a multi-key call. Operations on the same key keep their order.</summary>
    public void Start(PendingOperation operation, in KeyOperations keys)
    {
        bool isSmallWrite = operation.IsWrite && keys.LargestBytes < _dispatcher.Settings.LargeOperationBytes;
        if (isSmallWrite && KindOf(operation.Keyspace) != SessionKind.Storing)
        {
            for (int first = 0; first < keys.Count; first += GroupedWrites)
                EnqueueGrouped(operation, keys, first, Math.Min(GroupedWrites, keys.Count - first));
            return;
        }

        Operation data = keys.Template;
        bool readsLocally = _dispatcher.Router.HasLocalShards && LeasedReads.Allows(operation, data), isLast = false;
        (int Operations, long Bytes) answered = default;
        for (int i = 0; i < keys.Count; i++)
        {
            data.Key = keys.KeyAt(i);
            data.Value = keys.ValueAt(i);
            if (readsLocally && TryReadLocally(_dispatcher.Routing, operation, i, data, out isLast))
                answered = (answered.Operations + 1, answered.Bytes + Batch.SizeOf(data));
            else
                Start(operation, i, data);
        }

        if (answered.Operations > 0)
            _dispatcher.Admission.Release(answered.Operations, answered.Bytes);
        if (isLast)
            CompletionRun.CompleteStarting(_dispatcher.Work, operation);
    }

    /// <summary>Reads a key from a copy in this process, unless that would overtake an earlier call.</summary>
    public bool TryReadLocally(KeyspaceRouting routing, PendingOperation operation, int index, in Operation data, out bool isLast)
    {
        int shard = routing.ShardOf(operation.Keyspace, data.Key, Count);
        ILocalShards local = _dispatcher.Router.LocalShards!;
        ShardSession session = SessionOf(operation.Keyspace);
        EarlierCalls earlier = session.FindEarlier(shard, operation.Keyspace, data.Key);
        isLast = false;
        ReadDecline decline = earlier == EarlierCalls.None
            ? LeasedReads.Read(local, shard, routing.Version, operation, index, data, out isLast)
            : local.Bypass(shard);
        if (decline != ReadDecline.None && !local.Contains(shard))
            _dispatcher.Meter.Reads.CountRemote(decline);
        return decline == ReadDecline.None;
    }

    public void Tick(long now)
    {
        CrossShard.Tick(now);
        foreach (ShardSession? session in _sessions)
            session?.Tick(now);
    }

    /// <summary>Fails all pending operations at client shutdown.</summary>
    public void Close()
    {
        CrossShard.Tick(long.MaxValue);
        foreach (ShardSession? session in _sessions)
            session?.Close();
    }

    /// <summary>Passes each pipeline all its operations at once, because taking its lock costs as much as appending an operation.</summary>
    private void EnqueueGrouped(PendingOperation operation, in KeyOperations keys, int first, int count)
    {
        KeyspaceRouting routing = _dispatcher.Routing;
        ShardPipeline[] pipelines = SessionOf(operation.Keyspace).Pipelines;

        // A stable counting sort by the low bits of the shard.
        Group shards = default, order = default;
        Buckets starts = default;
        for (int i = 0; i < count; i++)
        {
            shards[i] = routing.ShardOf(operation.Keyspace, keys.KeyAt(first + i), Count);
            starts[shards[i] & Buckets.Mask]++;
        }

        for (int bucket = 1; bucket <= Buckets.Mask; bucket++)
            starts[bucket] += starts[bucket - 1];
        for (int i = count - 1; i >= 0; i--)
            order[--starts[shards[i] & Buckets.Mask]] = first + i;

        for (int from = 0, to = 1; from < count; from = to++)
        {
            int shard = shards[order[from] - first];
            while (to < count && shards[order[to] - first] == shard)
                to++;
            if (!CrossShard.Involves(pipelines[shard].Slot))
            {
                pipelines[shard].Enqueue(operation, keys, order[from..to]);
                continue;
            }

            foreach (int index in order[from..to])
                pipelines[shard].Start(operation, index, keys.Template with { Key = keys.KeyAt(index), Value = keys.ValueAt(index) });
        }
    }

    [InlineArray(GroupedWrites)]
    private struct Group
    {
        private int _first;
    }

    [InlineArray(Mask + 1)]
    private struct Buckets
    {
        public const int Mask = 63;

        private int _first;
    }
}
