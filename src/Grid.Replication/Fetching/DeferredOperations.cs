using System.IO.Hashing;
using Grid.Formats.Operations;

namespace Grid.Replication.Fetching;

/// <summary>Finds the operations that a client has sent before it could learn that an earlier, conflicting one was deferred.</summary>
/// <remarks>
/// They must be deferred too. Otherwise they would overtake the earlier one, which the client would then have to fail. Once the client has
/// the reply, it holds such operations back itself. Conflicts are as the client sees them, and a hash collision only adds one.
/// </remarks>
internal sealed class DeferredOperations
{
    private const int MaxIdleMs = 5000;

    /// <summary>The number of places from which a client's obsolete ones are removed.</summary>
    private const int MinPrunedPlaces = 256;

    private readonly Dictionary<ulong, Places> _clients = [];

    public bool IsEmpty => _clients.Count == 0;

    /// <summary>Returns whether the client of a batch may not have known of one of its deferred operations when it sent the batch.</summary>
    public bool Concern(in RequestHeader header) => !IsEmpty && Find(header) is not null;

    /// <summary>Returns whether an operation must be deferred to keep its order.</summary>
    public bool Blocks(in RequestHeader header, in Operation operation)
    {
        if (IsEmpty || operation.Kind == OperationKind.Statistics || Find(header) is not { } places)
            return false;
        Place own = Place.Of(operation, ScopeOf(operation));

        // Two reads of one key keep their order too, or the earlier one could return the newer value.
        bool isWrite = own.IsWrite;
        if (places.Has(own with { IsWithin = true }, isWrite) || places.Has(own, includesReads: isWrite || own.Scope == OperationScope.Key))
            return true;
        for (OperationScope scope = own.Scope + 1; scope <= OperationScope.Shard; scope++)
        {
            if (places.Has(Place.Of(operation, scope), isWrite))
                return true;
        }

        return false;
    }

    /// <summary>Records a deferred operation. Its retry is deferred too, unless the client has had all replies up to this batch.</summary>
    public void Add(in RequestHeader header, in Operation operation, long nowMs)
    {
        if (header.Number == 0)
            return;
        if (Find(header) is not { } places)
            _clients[header.Client] = places = new Places();
        Place own = Place.Of(operation, ScopeOf(operation));
        places.Add(own, header.Number, nowMs);
        for (OperationScope scope = own.Scope + 1; scope <= OperationScope.Shard; scope++)
            places.Add(Place.Of(operation, scope) with { IsWithin = true }, header.Number, nowMs);
    }

    /// <summary>Forgets the clients that have gone silent.</summary>
    public void Prune(long nowMs)
    {
        foreach ((ulong client, Places places) in _clients)
        {
            if (nowMs - places.AddedAtMs >= MaxIdleMs)
                _clients.Remove(client);
        }
    }

    private static OperationScope ScopeOf(in Operation operation) =>
        operation.Scope == OperationScope.Independent ? OperationScope.Key : operation.Scope;

    private Places? Find(in RequestHeader header)
    {
        if (header.Number == 0 || !_clients.TryGetValue(header.Client, out Places? places))
            return null;
        places.KnownBelow = Math.Max(places.KnownBelow, header.AcknowledgedBelow);
        if (places.LastBatch >= places.KnownBelow)
            return places;
        _clients.Remove(header.Client);
        return null;
    }

    /// <summary>The reads or the writes of a key, a keyspace or the shard, or those with a narrower scope within it.</summary>
    private readonly record struct Place(OperationScope Scope, ulong Hash, bool IsWrite, bool IsWithin = false)
    {
        public static Place Of(in Operation operation, OperationScope scope)
        {
            ulong keyspace = scope == OperationScope.Shard ? 0 : XxHash3.HashToUInt64(operation.Keyspace);
            bool isWrite = operation.Kind is (>= OperationKind.Set and <= OperationKind.Clear) or OperationKind.WriteCommand;
            return new Place(scope, scope == OperationScope.Key ? XxHash3.HashToUInt64(operation.Key, (long)keyspace) : keyspace, isWrite);
        }
    }

    /// <summary>The places of one client's deferred operations, each with the latest batch that had one.</summary>
    private sealed class Places
    {
        private readonly Dictionary<Place, long> _batches = [];
        private int _pruneAt = MinPrunedPlaces;

        /// <summary>The batch number below which the client has had all replies.</summary>
        public long KnownBelow { get; set; }

        public long LastBatch { get; private set; }

        public long AddedAtMs { get; private set; }

        public bool Has(Place place, bool includesReads) =>
            Has(place with { IsWrite = true }) || (includesReads && Has(place with { IsWrite = false }));

        public void Add(Place place, long batch, long nowMs)
        {
            _batches[place] = Math.Max(batch, _batches.GetValueOrDefault(place));
            LastBatch = Math.Max(LastBatch, batch);
            AddedAtMs = nowMs;
            if (_batches.Count < _pruneAt)
                return;
            foreach ((Place other, long last) in _batches)
            {
                if (last < KnownBelow)
                    _batches.Remove(other);
            }

            _pruneAt = Math.Max(MinPrunedPlaces, 2 * _batches.Count);
        }

        private bool Has(Place place) => _batches.TryGetValue(place, out long batch) && batch >= KnownBelow;
    }
}
