using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>Records how far each stream of a partition has been trimmed, so that an idle stream's token stays valid. Thread-safe.</summary>
/// <remarks>Streams share a limited number of slots. A shared slot can report a gap that does not exist, but never hides one.</remarks>
internal sealed class TrimMarks(IKeyspace keyspace, string tag, PartitionStore partition)
{
    private const int SlotBits = 16;

    private readonly GridHash<int, byte[]> _marks = keyspace.GetHash<int, byte[]>($"{tag}:trimmed");

    public static int SlotOf(StreamId stream) => (int)(ProviderStore.HashOf(stream) >>> (64 - SlotBits));

    /// <summary>Adds the writes that raise the marks to a batch, which must require the owner's claim.</summary>
    public async Task RaiseAsync(GridBatch batch, Dictionary<StreamId, EventPosition> ends, CancellationToken token)
    {
        if (ends.Count == 0)
            return;
        ILookup<int, EventPosition> bySlot = ends.ToLookup(static end => SlotOf(end.Key), static end => end.Value);
        int[] slots = [.. bySlot.Select(static slot => slot.Key)];
        GridValue<byte[]>[] stored = await _marks.GetManyAsync(slots, default, token).ConfigureAwait(false);
        KeyValuePair<int, byte[]>[] raised =
            [.. slots.Select((slot, index) => KeyValuePair.Create(slot, Encode(bySlot[slot].Append(Decode(stored[index])).Max())))];
        batch.Add(_marks, marks => marks.SetManyAsync(raised));
    }

    /// <summary>Returns whether an event of a stream at or after a position may have been trimmed.</summary>
    public async Task<bool> HasGapAsync(StreamId stream, EventPosition start, CancellationToken token)
    {
        if (Decode(await _marks.GetAsync(SlotOf(stream), default, token).ConfigureAwait(false)) > start)
            return true;
        if (await partition.ReadFirstIdAsync(token).ConfigureAwait(false) is { } first && first <= start.Entry)
            return false;
        Checkpoint checkpoint = await partition.ReadCheckpointAsync(token).ConfigureAwait(false);
        return checkpoint.UnmarkedThrough != default && start.Entry <= checkpoint.UnmarkedThrough;
    }

    private static byte[] Encode(EventPosition end) => RecordFormat.Encode(end, RecordFormat.WritePosition, capacity: 16);

    private static EventPosition Decode(GridValue<byte[]> stored) =>
        stored.TryGet(out byte[]? bytes) ? RecordFormat.Decode(bytes, RecordFormat.ReadPosition) : default;
}

/// <summary>The entries to remove together with a checkpoint.</summary>
/// <param name="Before">All earlier entries are removed.</param>
/// <param name="Entries">Later entries to remove, which lie between undelivered ones.</param>
/// <param name="Ends">For each stream, the position after its last removed event.</param>
internal sealed record TrimPlan(StreamEntryId Before, StreamEntryId[] Entries, Dictionary<StreamId, EventPosition> Ends);
