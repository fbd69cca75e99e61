using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>Finds the operations of a pipeline that must end before a call on several shards starts.</summary>
/// <remarks>Searching costs the call some time, but operations within one shard need no record. The pipeline's lock guards all state.</remarks>
internal sealed class EarlierOperations(PipelineState state, WriteParking parking)
{
    private const long Never = long.MaxValue;

    /// <summary>The lowest operation number for whose end a call waits.</summary>
    private long _awaited = Never;

    /// <summary>Returns whether an operation that conflicts with some keys can still take effect. If so, it is awaited.</summary>
    /// <param name="keys">The call's keys on this shard.</param>
    /// <param name="awaitsReads">Whether direct reads are in flight, whose keys the pipeline does not know.</param>
    public bool Conflict(ReadOnlySpan<ShardFootprint> keys, bool awaitsReads)
    {
        FootprintSet? later = null;
        long last = 0;
        foreach (Batch sent in state.Window.Pending)
            last = Math.Max(last, LastConflict(sent, keys, ref later));
        for (Batch? queued = state.Queue.Head; queued is not null; queued = queued.Next)
            last = Math.Max(last, LastConflict(queued, keys, ref later));
        if (last > 0 || awaitsReads || state.Window.HasAbandonedWrite)
        {
            _awaited = Math.Min(_awaited, last);
            return true;
        }

        // Parked operations are retried on a tick, and so is this search.
        foreach (ShardFootprint key in keys)
        {
            if (parking.Blocks(key.Footprint))
                return true;
        }

        return false;
    }

    /// <summary>Returns true, once, when the earliest awaited operation has ended. Call this after each step of the pipeline.</summary>
    public bool TryEndWait(bool awaitsReads)
    {
        if (_awaited == Never || awaitsReads || state.Window.HasAbandonedWrite || state.OldestPending <= _awaited)
            return false;
        _awaited = Never;
        return true;
    }

    private static long LastConflict(Batch batch, ReadOnlySpan<ShardFootprint> keys, ref FootprintSet? later)
    {
        long last = 0;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; i < batch.Count && reader.TryRead(out Operation data); i++)
        {
            // A resend marks an abandoned write as a lookup too, but the shard may still be executing the first attempt.
            bool isLookup = data.Flags.HasFlag(OperationFlags.OnlyLookUp) && batch.Entries[i].Operation is { IsOver: false };

            // A lookup changes nothing.
            if (batch.Entries[i].IsWithdrawn || isLookup)
                continue;

            // Across shards, a procedure is ordered by the keys that it declares.
            Footprint earlier = batch.ContextAt(i)?.RoutedKeys is { } named ? OrderContext.FootprintOf(named) : batch.FootprintAt(i, data);
            if (!earlier.Uses.IsEmpty && (later ??= Track(keys)).HasLater(earlier, data.Number))
                last = data.Number;
        }

        return last;
    }

    private static FootprintSet Track(ReadOnlySpan<ShardFootprint> keys)
    {
        FootprintSet later = new();
        foreach (ShardFootprint key in keys)
            later.Add(key.Footprint, long.MaxValue);
        return later;
    }
}
