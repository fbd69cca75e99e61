using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// A set of operations on one shard that finds conflicts. Two operations conflict if their scopes overlap and at least one of them writes.
/// They must then take effect in the order of their numbers.
/// </summary>
/// <remarks>Keys are compared by 64-bit hash. A collision only adds a conflict. Statistics conflict with nothing.</remarks>
internal sealed class KeyOrderTracker
{
    /// <summary>The lowest and highest number of the operations with each scope, and of those within it.</summary>
    private readonly Dictionary<Place, Numbers> _with = [], _within = [];

    /// <summary>The highest number in the set, or 0.</summary>
    public long Last { get; private set; }

    /// <summary>Adds the operations of a batch, except for those that were withdrawn from it.</summary>
    public void Add(Batch batch)
    {
        // A batch whose operations were all abandoned stays in the window, but its buffer is not a valid request.
        if (batch.Count == 0)
            return;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            if (!batch.Entries[i].IsWithdrawn)
                Add(Footprint.Of(data));
        }
    }

    public void Add(in Footprint operation)
    {
        if (operation.Kind == OperationKind.Statistics)
            return;
        Last = Math.Max(Last, operation.Number);
        for (OperationScope scope = operation.Scope; scope <= OperationScope.Shard; scope++)
        {
            Dictionary<Place, Numbers> places = scope == operation.Scope ? _with : _within;
            Place place = Place.Of(operation, scope, operation.IsWrite);
            places[place] = Find(places, place).Union(new Numbers(operation.Number, operation.Number));
        }
    }

    /// <summary>Returns whether the set has an operation that must take effect before this one.</summary>
    public bool HasEarlier(in Footprint operation) => Conflicts(operation).First < operation.Number;

    /// <summary>
    /// Returns whether the set has an earlier read of the same key, which must not return a newer value than this operation.
    /// </summary>
    public bool HasEarlierRead(in Footprint operation) =>
        operation.Scope == OperationScope.Key
            && Find(_with, Place.Of(operation, OperationScope.Key, isWrite: false)).First < operation.Number;

    /// <summary>
    /// Returns whether the set has an operation that must take effect after this one. That includes a later read of the same key, or the
    /// earlier read could return the newer value.
    /// </summary>
    public bool HasLater(in Footprint operation) =>
        !operation.IsScan
        && Conflicts(operation).Union(Find(_with, Place.Of(operation, OperationScope.Key, isWrite: false))).Last > operation.Number;

    private static Numbers Find(Dictionary<Place, Numbers> places, Place place) => places.GetValueOrDefault(place, Numbers.None);

    private Numbers Conflicts(in Footprint operation) =>
        operation.Kind == OperationKind.Statistics ? Numbers.None
        : operation.IsWrite ? Overlapping(operation, writes: true).Union(Overlapping(operation, writes: false))
        : Overlapping(operation, writes: true);

    private Numbers Overlapping(in Footprint operation, bool writes)
    {
        Numbers found = Find(_within, Place.Of(operation, operation.Scope, writes));
        for (OperationScope scope = operation.Scope; scope <= OperationScope.Shard; scope++)
            found = found.Union(Find(_with, Place.Of(operation, scope, writes)));
        return found;
    }

    /// <summary>The reads or the writes of a key, a keyspace or the shard.</summary>
    private readonly record struct Place(OperationScope Scope, ulong Hash, bool IsWrite)
    {
        public static Place Of(in Footprint operation, OperationScope scope, bool isWrite) => new(scope, operation.HashOf(scope), isWrite);
    }

    private readonly record struct Numbers(long First, long Last)
    {
        public static readonly Numbers None = new(long.MaxValue, 0);

        public Numbers Union(Numbers other) => new(Math.Min(First, other.First), Math.Max(Last, other.Last));
    }
}
