using Grid.Client.Operations;
using Grid.Formats.Operations;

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
        KeyOrderTracker? tracker = null;
        long last = 0;
        foreach (Batch sent in state.Window.Pending)
            last = Math.Max(last, LastConflict(sent, keys, ref tracker));
        for (Batch? queued = state.Queue.Head; queued is not null; queued = queued.Next)
            last = Math.Max(last, LastConflict(queued, keys, ref tracker));
        if (last > 0 || awaitsReads || state.Window.HasAbandonedWrite)
        {
            _awaited = Math.Min(_awaited, last);
            return true;
        }

        // Parked operations are retried on a tick, and so is this search.
        foreach (ShardFootprint key in keys)
        {
            if (parking.Blocks(key.Footprint with { Number = state.Queue.NextOperation }))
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

    private static long LastConflict(Batch batch, ReadOnlySpan<ShardFootprint> keys, ref KeyOrderTracker? tracker)
    {
        long last = 0;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; i < batch.Count && reader.TryRead(out Operation data); i++)
        {
            // A resend marks an abandoned write as a lookup too, but the shard may still be executing the first attempt.
            bool isLookup = data.Flags.HasFlag(OperationFlags.OnlyLookUp) && batch.Entries[i].Operation is { IsOver: false };

            // An earlier call on several shards has a claim, and a lookup changes nothing.
            if (batch.Entries[i].IsWithdrawn || data.Scope == OperationScope.Independent || isLookup)
                continue;
            if (Conflicts(tracker ??= Track(keys), batch.Entries[i].Operation?.Keys, Footprint.Of(data)))
                last = data.Number;
        }

        return last;
    }

    private static bool Conflicts(KeyOrderTracker tracker, CallKey[]? keys, in Footprint operation)
    {
        if (keys is null)
            return !operation.IsScan && tracker.HasEarlier(operation);
        foreach (CallKey key in keys)
        {
            if (tracker.HasEarlier(Footprint.Of(key) with { Number = operation.Number }))
                return true;
        }

        return false;
    }

    /// <summary>The keys have the number 0, so the tracker reports them as earlier than any operation that conflicts with them.</summary>
    private static KeyOrderTracker Track(ReadOnlySpan<ShardFootprint> keys)
    {
        KeyOrderTracker tracker = new();
        foreach (ShardFootprint key in keys)
            tracker.Add(key.Footprint);
        return tracker;
    }
}
