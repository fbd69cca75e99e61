using Grid.Formats.Following;

namespace Grid.Following.Links;

/// <summary>Splits the rounds of one stream into batches, and skips what a shard already has. Not thread-safe.</summary>
/// <remarks>
/// The batches of a round have no shard in common, so they can run concurrently. The caller plans the next round only after all of them
/// have ended, and reports each one that was applied.
/// </remarks>
internal sealed class StreamPlanner
{
    private readonly string _stream;
    private readonly byte[][] _stored;
    private readonly long[] _offsets;

    /// <summary>A union-find forest of the shards that the round's groups connect.</summary>
    private readonly int[] _parents;

    /// <param name="stream">The stream's name.</param>
    /// <param name="stored">The stored position of each shard. None is empty.</param>
    public StreamPlanner(string stream, IEnumerable<byte[]> stored)
    {
        _stream = stream;
        _stored = [.. stored];
        _offsets = [.. _stored.Select(static position => StreamPosition.Read(position).Offset)];
        _parents = new int[_offsets.Length];
    }

    public string Name => _stream;

    /// <summary>The position that every shard has reached, from which the stream must resume.</summary>
    public StreamPosition Lowest => StreamPosition.Read(_stored[Array.IndexOf(_offsets, _offsets.Min())]);

    /// <summary>The position of the shard that is furthest ahead. The source's history must contain it.</summary>
    public StreamPosition Highest => StreamPosition.Read(_stored[Array.IndexOf(_offsets, _offsets.Max())]);

    /// <summary>The <see cref="StreamPosition.Gaps"/> of all positions that are planned from now on.</summary>
    public ReadOnlyMemory<byte> Gaps { get; set; }

    /// <summary>The gaps in the position of each shard.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> StoredGaps => _stored.Select(static position => StreamPosition.Read(position).Gaps);

    /// <summary>Returns the batches for some groups of a round.</summary>
    /// <returns>Null if only some of a group's shards have it. That happens if all silos restart from disk, and needs a new sync.</returns>
    public List<FollowBatch>? Plan(CommandRound round, int first, int count)
    {
        for (int shard = 0; shard < _parents.Length; shard++)
            _parents[shard] = shard;
        List<int> missing = new(count);
        for (int group = first; group < first + count; group++)
        {
            ReadOnlySpan<int> shards = round.ShardsOf(group);
            int applied = CountAt(shards, round.EndOf(group).Offset);
            if (applied == shards.Length)
                continue;
            if (applied > 0)
                return null;
            foreach (int shard in shards[1..])
                _parents[RootOf(shard)] = RootOf(shards[0]);
            missing.Add(group);
        }

        return Collect(round, missing, Encode(round.EndOf(first + count - 1)));
    }

    /// <summary>Returns a batch without commands for each shard that is behind a position, or has other gaps there.</summary>
    /// <remarks>All groups up to the position must be applied.</remarks>
    public List<FollowBatch> PlanAdvance(StreamPosition end)
    {
        byte[] next = Encode(end);
        return [.. Enumerable.Range(0, _offsets.Length).Where(IsOutdated)
            .Select(shard => new FollowBatch(_stream).Advance(shard, _stored[shard], next))];

        bool IsOutdated(int shard) => _offsets[shard] < end.Offset
            || (_offsets[shard] == end.Offset && !StreamPosition.Read(_stored[shard]).Gaps.Span.SequenceEqual(Gaps.Span));
    }

    /// <summary>Adds a shard to a batch that fills gaps at a position, and counts the batch as applied.</summary>
    /// <remarks>Each such batch stores another position, so a shard that restarts from its disk cannot lose one unnoticed.</remarks>
    public FollowBatch Amend(FollowBatch batch, int shard, StreamPosition at)
    {
        if (Gaps.IsEmpty || _offsets[shard] > at.Offset)
            throw new InvalidOperationException("A batch can fill only a listed gap, at the latest position.");
        int revision = StreamPosition.Read(_stored[shard]).Revision + 1;
        OnApplied(batch.Advance(shard, _stored[shard], Encode(at, revision)));
        return batch;
    }

    public void OnApplied(FollowBatch batch)
    {
        foreach (PositionChange change in batch.Positions)
        {
            _stored[change.Shard] = change.Next;
            _offsets[change.Shard] = StreamPosition.Read(change.Next).Offset;
        }
    }

    private byte[] Encode(StreamPosition position, int revision = 0) => (position with { Gaps = Gaps, Revision = revision }).ToArray();

    private List<FollowBatch> Collect(CommandRound round, List<int> groups, byte[] next)
    {
        FollowBatch?[] byRoot = new FollowBatch?[_parents.Length];
        bool[] isNamed = new bool[_parents.Length];
        foreach (int group in groups)
        {
            ReadOnlySpan<int> shards = round.ShardsOf(group);
            FollowBatch batch = byRoot[RootOf(shards[0])] ??= new FollowBatch(_stream);
            foreach (int shard in shards)
            {
                if (!isNamed[shard])
                    batch.Advance(shard, _stored[shard], next);
                isNamed[shard] = true;
            }

            round.CopyTo(group, batch);
        }

        return [.. byRoot.OfType<FollowBatch>()];
    }

    private int CountAt(ReadOnlySpan<int> shards, long offset)
    {
        int count = 0;
        foreach (int shard in shards)
            count += _offsets[shard] >= offset ? 1 : 0;
        return count;
    }

    private int RootOf(int shard)
    {
        while (_parents[shard] != shard)
            shard = _parents[shard] = _parents[_parents[shard]];
        return shard;
    }
}
