using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Replication.Fetching;

/// <summary>Finds the operations that a client has sent before it could learn that an earlier, conflicting one was deferred.</summary>
/// <remarks>
/// They must be deferred too. Otherwise they would overtake the earlier one, which the client would then have to fail. Once the client has
/// the reply, it holds such operations back itself. The shard knows only the scopes, so it can find more conflicts than the client.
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
    public bool Blocks(in RequestHeader header, in Operation operation) =>
        !IsEmpty && Find(header) is { } places && places.Blocks(FootprintOf(operation));

    /// <summary>Records a deferred operation. Its retry is deferred too, unless the client has had all replies up to this batch.</summary>
    public void Add(in RequestHeader header, in Operation operation, long nowMs)
    {
        if (header.Number == 0)
            return;
        if (Find(header) is not { } places)
            _clients[header.Client] = places = new Places();
        places.Add(FootprintOf(operation), header.Number, nowMs);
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

    /// <summary>An independent operation still keeps its order on its own key.</summary>
    private static Footprint FootprintOf(in Operation operation) =>
        Footprint.Of(operation.Scope == OperationScope.Independent ? operation with { Scope = OperationScope.Key } : operation);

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

    /// <summary>The places of one client's deferred operations, each with the latest batch that had one.</summary>
    private sealed class Places
    {
        private readonly FootprintSet _batches = new();
        private int _pruneAt = MinPrunedPlaces;

        /// <summary>The batch number below which the client has had all replies.</summary>
        public long KnownBelow { get; set; }

        public long LastBatch => _batches.Last;

        public long AddedAtMs { get; private set; }

        public bool Blocks(in Footprint operation) => _batches.HasEarlierFrom(operation, KnownBelow);

        public void Add(in Footprint operation, long batch, long nowMs)
        {
            _batches.Add(operation, batch);
            AddedAtMs = nowMs;
            if (_batches.PlaceCount < _pruneAt)
                return;
            _batches.TrimBelow(KnownBelow);
            _pruneAt = Math.Max(MinPrunedPlaces, 2 * _batches.PlaceCount);
        }
    }
}
