using System.Collections.Concurrent;
using Grid.Node.Time;
using Grid.Silo.Contracts;

namespace Grid.Silo.Metadata;

/// <summary>Keeps the inputs of a takeover that a handover has delivered, so that the receiver doesn't fetch them for a blocked shard.</summary>
/// <remarks>
/// Thread-safe. Bounded by the number of shards. As in any takeover, the record is read before the previous primary reports, and the
/// compare-and-set rejects a record that has changed since.
/// </remarks>
internal sealed class ExpectedHandOvers(TimeProvider time)
{
    /// <summary>Longer than a seal. Older inputs would be safe too, but would rarely win the compare-and-set.</summary>
    private const int LifetimeMs = 5000;

    private readonly ConcurrentDictionary<int, Inputs> _shards = new();

    /// <summary>Keeps the record of a shard whose primary is about to seal it.</summary>
    public void OnPrepared(StoredRecord stored) => _shards[stored.Record.Shard] = new Inputs(stored, Previous: null, time.NowMs + LifetimeMs);

    /// <summary>Adds the report of a primary that has surrendered.</summary>
    public void OnSurrendered(int shard, CopyPoll previous)
    {
        if (_shards.TryGetValue(shard, out Inputs? prepared))
            _shards.TryUpdate(shard, prepared with { Previous = previous }, prepared);
    }

    /// <summary>Removes and returns the inputs of a completed handover, or returns null. A second attempt needs new ones.</summary>
    public (StoredRecord Stored, CopyPoll Previous)? Take(int shard) =>
        _shards.TryGetValue(shard, out Inputs? inputs)
        && inputs.Previous is { } previous
        && _shards.TryRemove(KeyValuePair.Create(shard, inputs))
        && time.NowMs < inputs.UntilMs
            ? (inputs.Stored, previous)
            : null;

    private sealed record Inputs(StoredRecord Stored, CopyPoll? Previous, long UntilMs);
}
