namespace Grid.Replication.Delta;

/// <summary>Consecutive items of an old entry, and the items of the new entry that take their place. Either can be empty.</summary>
internal readonly record struct ItemGap(long OldRank, long OldCount, long NewRank, long NewCount)
{
    /// <summary>Matches the chunks of both sides in order, and returns the gaps between the matches.</summary>
    public List<ItemGap> Split(List<ItemChunk> oldChunks, List<ItemChunk> newChunks)
    {
        // For each old chunk: its rank, the number of earlier chunks that the new side also has, and the position of the next equal one.
        HashSet<ItemChunk> wanted = [.. newChunks];
        long[] ranks = new long[oldChunks.Count + 1];
        int[] wantedBefore = new int[oldChunks.Count + 1];
        int[] nextEqual = new int[oldChunks.Count];
        Dictionary<ItemChunk, int> positions = [];
        ranks[0] = OldRank;
        for (int i = 0; i < oldChunks.Count; i++)
            (ranks[i + 1], wantedBefore[i + 1]) = (ranks[i] + oldChunks[i].Items, wantedBefore[i] + (wanted.Contains(oldChunks[i]) ? 1 : 0));
        for (int i = oldChunks.Count - 1; i >= 0; i--)
            (nextEqual[i], positions[oldChunks[i]]) = (positions.GetValueOrDefault(oldChunks[i], -1), i);

        List<ItemGap> gaps = [];
        (int cursor, long gapRank, long rank) = (0, NewRank, NewRank);
        foreach (ItemChunk chunk in newChunks)
        {
            int match = positions.GetValueOrDefault(chunk, -1);
            while (match >= 0 && match < cursor)
                positions[chunk] = match = nextEqual[match];

            // A chunk that has moved to the front, as in a rotated list, must not cause all the chunks before it to be skipped.
            if (match >= 0 && wantedBefore[match] - wantedBefore[cursor] <= wantedBefore[^1] - wantedBefore[match])
            {
                AddGapUpTo(match);
                (cursor, gapRank) = (match + 1, rank + chunk.Items);
            }

            rank += chunk.Items;
        }

        AddGapUpTo(oldChunks.Count);
        return gaps;

        void AddGapUpTo(int position)
        {
            if (position > cursor || rank > gapRank)
                gaps.Add(new ItemGap(ranks[cursor], ranks[position] - ranks[cursor], gapRank, rank - gapRank));
        }
    }
}
