using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Replication.Comparison;
using Grid.Storage;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>
/// Compares the items of a large entry that has changed. Both sides cut them into chunks. The gaps between equal chunks are compared again
/// with smaller chunks, down to single items, and the remaining items are fetched.
/// </summary>
/// <param name="comparison">The comparison.</param>
/// <param name="keyspace">The keyspace's position in the manifest.</param>
/// <param name="old">The local keyspace, or null if there is none.</param>
/// <param name="patch">Receives the differences.</param>
internal sealed class LargeEntryComparison(DeltaComparison comparison, int keyspace, SnapshotKeyspace? old, LargeEntryPatch patch)
{
    /// <summary>The factor by which chunks shrink from one round to the next.</summary>
    private const int Refinement = 16;

    /// <summary>The number of chunks that a gap should have at least. Fewer are unlikely to match.</summary>
    private const int MinChunks = 4;

    /// <summary>Limits the time and memory for matching the chunks of a gap.</summary>
    private const int MaxChunks = 1 << 16;

    /// <summary>The size above which a gap has too little in common to be compared by single items.</summary>
    private const int MaxSingleItems = 512;

    /// <summary>If one side of a gap is this many times as long as the other, comparing them would save little.</summary>
    private const int MaxImbalance = 16;

    public void Begin()
    {
        ItemGap whole = new(0, patch.OldItems, 0, patch.Header.Items);
        int itemsPerChunk = patch.OldItems == 0 ? ItemChunker.MaxItemsPerChunk : ChunkSizeFor(whole, ItemChunker.MaxItemsPerChunk);
        AskForChunks(new Round(whole, itemsPerChunk, IsWhole: true, []), done: 0);
    }

    private static int ChunkSizeFor(in ItemGap gap, int maxItemsPerChunk)
    {
        int itemsPerChunk = maxItemsPerChunk;
        while (itemsPerChunk > 1 && gap.NewCount < MinChunks * itemsPerChunk)
            itemsPerChunk /= Refinement;
        return itemsPerChunk;
    }

    private void AskForChunks(Round round, long done) => comparison.Questions.Ask(
        QuestionKind.Chunks,
        question =>
        {
            WriteItems(question, round.Gap.NewRank + done, round.Gap.NewCount - done);
            question.WriteVarInt(round.ItemsPerChunk);
        },
        answer => OnChunks(round, done, answer.Span));

    private IEnumerable<bool> OnChunks(Round round, long before, ReadOnlySpan<byte> answer)
    {
        long done = before;
        SpanReader reader = new(answer);
        while (reader.Remaining > sizeof(ulong))
        {
            round.Chunks.Add(ItemChunk.Read(ref reader));
            done += round.Chunks[^1].Items;
        }

        CheckCount(done - before, asked: round.Gap.NewCount - before);
        ulong digest = reader.ReadUInt64();
        if (round.IsWhole)
            patch.ExpectedDigest += digest;
        if (done == round.Gap.NewCount)
            return Match(round);
        AskForChunks(round, done);
        return [];
    }

    private IEnumerable<bool> Match(Round round)
    {
        ItemChunker chunker = new(comparison.Hasher, round.ItemsPerChunk, round.Gap.OldRank, round.Gap.OldCount);
        while (!chunker.IsDone)
        {
            chunker.Step(OpenOld());
            yield return true;
        }

        foreach (ItemGap gap in round.Gap.Split(chunker.Chunks, round.Chunks))
        {
            Refine(gap, ChunkSizeFor(gap, round.ItemsPerChunk / Refinement));
            yield return true;
        }
    }

    private void Refine(ItemGap gap, int itemsPerChunk)
    {
        long longer = Math.Max(gap.OldCount, gap.NewCount), shorter = Math.Min(gap.OldCount, gap.NewCount);
        long maxItems = itemsPerChunk == 1 ? MaxSingleItems : (long)itemsPerChunk * MaxChunks;
        if (gap.NewCount == 0)
            patch.Splices.Add(new Splice(gap.NewRank, gap.OldCount, default));
        else if (longer > maxItems || longer > MaxImbalance * shorter)
            Fetch(gap.NewRank, gap.NewCount, removed: gap.OldCount);
        else
            AskForChunks(new Round(gap, itemsPerChunk, IsWhole: false, []), done: 0);
    }

    private void Fetch(long rank, long count, long removed) => comparison.Questions.Ask(
        QuestionKind.Items,
        question => WriteItems(question, rank, count),
        answer =>
        {
            long received = 0;
            for (SpanReader reader = new(answer.Span); reader.Remaining > 0; received++)
                Item.Read(ref reader);
            CheckCount(received, asked: count);
            patch.Splices.Add(new Splice(rank, removed, answer));
            if (received < count)
                Fetch(rank + received, count - received, removed: 0);
            return [];
        });

    private static void CheckCount(long received, long asked)
    {
        if (received == 0 || received > asked)
            throw new MalformedException($"An answer covers {received} of the {asked} items that were asked for.");
    }

    private EntryItems OpenOld()
    {
        old!.TryFind(patch.Key, KeyHash.Compute(patch.Key), out EntryView entry);
        return new EntryItems(entry, comparison.Snapshot.Collection);
    }

    private void WriteItems(PooledBuffer question, long rank, long count)
    {
        question.WriteVarInt(keyspace);
        question.WriteBytes(patch.Key);
        question.WriteVarLong(rank);
        question.WriteVarLong(count);
    }

    /// <summary>The comparison of one gap with one chunk size.</summary>
    /// <param name="Gap">The gap.</param>
    /// <param name="ItemsPerChunk">The average chunk size.</param>
    /// <param name="IsWhole">Whether the gap is the whole entry.</param>
    /// <param name="Chunks">The source's chunks that have arrived.</param>
    private sealed record Round(ItemGap Gap, int ItemsPerChunk, bool IsWhole, List<ItemChunk> Chunks);
}
