using Grid.Formats.Collections;

namespace Grid.Commands.Transactions;

/// <summary>A collection of another shard with the edits of one evaluation. It reads only the stored items that its caller asks for.</summary>
/// <remarks>
/// The collection is a sequence of runs, each a range of stored ranks or one written item. The runs are in a treap whose nodes count their
/// items, so every operation takes O(log edits) in addition to the lookup of a stored item.
/// </remarks>
internal sealed class RemoteDraft
{
    private readonly RemoteItems _stored;
    private Run? _root;
    private uint _priority = 0x9E3779B9;

    public RemoteDraft(RemoteItems stored)
    {
        _stored = stored;
        _root = StoredRun(0, stored.Count);
    }

    /// <summary>The items without the edits.</summary>
    public RemoteItems Stored => _stored;

    /// <inheritdoc cref="RemoteItems.IsTree"/>
    public bool IsTree => _stored.IsTree;

    /// <exception cref="ArgumentOutOfRangeException">There is no such item.</exception>
    public Item At(long rank)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((ulong)rank, (ulong)TotalOf(_root), nameof(rank));
        (Run run, long offset) = Locate(rank);
        return run.Key is null ? _stored.At(run.Start + offset) : new Item(run.Key, run.Value);
    }

    /// <inheritdoc cref="Collection.Find"/>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        (long storedRank, bool isStored) = (-1, false);
        rank = 0;
        for (Run? run = _root; run is not null;)
        {
            if (run.Key is null && storedRank < 0)
                isStored = _stored.Find(key, out storedRank);
            int order = run.Key is not null ? key.SequenceCompareTo(run.Key)
                : storedRank >= run.Start + run.Count ? 1
                : storedRank > run.Start || (storedRank == run.Start && isStored) ? 0
                : -1;
            if (order == 0)
            {
                rank += TotalOf(run.Left) + (run.Key is null ? storedRank - run.Start : 0);
                return run.Key is not null || isStored;
            }

            rank += order > 0 ? TotalOf(run.Left) + run.Count : 0;
            run = order > 0 ? run.Right : run.Left;
        }

        return false;
    }

    public void Apply(in ItemEdit edit)
    {
        Run? written = edit.Kind == ItemEditKind.Remove ? null : new Run(0, 1, NextPriority())
        {
            Key = edit.Kind == ItemEditKind.Insert ? edit.Item.Key.ToArray() : At(edit.Rank).Key.ToArray(),
            Value = edit.Item.Value.ToArray(),
        };
        long removed = edit.Kind switch { ItemEditKind.Insert => 0, ItemEditKind.Replace => 1, _ => edit.Count };
        StartRunAt(edit.Rank);
        StartRunAt(edit.Rank + removed);
        Replace(edit.Rank, removed, written);
    }

    private static long TotalOf(Run? run) => run?.Total ?? 0;

    /// <summary>Splits a tree at a rank where a run starts.</summary>
    private static (Run? Left, Run? Right) Split(Run? run, long rank)
    {
        if (run is null)
            return (null, null);
        if (rank <= TotalOf(run.Left))
        {
            (Run? left, run.Left) = Split(run.Left, rank);
            return (left, run.Recount());
        }

        (run.Right, Run? right) = Split(run.Right, rank - TotalOf(run.Left) - run.Count);
        return (run.Recount(), right);
    }

    private static Run? Join(Run? left, Run? right)
    {
        if (left is null || right is null)
            return left ?? right;
        if (left.Priority > right.Priority)
        {
            left.Right = Join(left.Right, right);
            return left.Recount();
        }

        right.Left = Join(left, right.Left);
        return right.Recount();
    }

    private (Run Run, long Offset) Locate(long rank)
    {
        for (Run run = _root!; ;)
        {
            long offset = rank - TotalOf(run.Left);
            if (offset >= 0 && offset < run.Count)
                return (run, offset);
            (run, rank) = offset < 0 ? (run.Left!, rank) : (run.Right!, offset - run.Count);
        }
    }

    private void StartRunAt(long rank)
    {
        if (rank < TotalOf(_root) && Locate(rank) is (var run, > 0 and var offset))
            Replace(rank - offset, run.Count, Join(StoredRun(run.Start, offset), StoredRun(run.Start + offset, run.Count - offset)));
    }

    /// <summary>Replaces whole runs.</summary>
    private void Replace(long rank, long count, Run? replacement)
    {
        (Run? before, Run? rest) = Split(_root, rank);
        _root = Join(Join(before, replacement), Split(rest, count).Right);
    }

    private Run StoredRun(long start, long count) => new(start, count, NextPriority());

    private uint NextPriority()
    {
        // Xorshift, so that an evaluation is repeatable.
        _priority ^= _priority << 13;
        _priority ^= _priority >> 17;
        return _priority ^= _priority << 5;
    }

    private sealed class Run(long start, long count, uint priority)
    {
        /// <summary>The first stored rank.</summary>
        public long Start => start;

        public long Count { get; } = count;

        public uint Priority => priority;

        /// <summary>The key of a written item, or null for stored items.</summary>
        public byte[]? Key { get; init; }

        public byte[]? Value { get; init; }

        public Run? Left { get; set; }

        public Run? Right { get; set; }

        /// <summary>The number of items in the subtree.</summary>
        public long Total { get; private set; } = count;

        public Run Recount()
        {
            Total = TotalOf(Left) + Count + TotalOf(Right);
            return this;
        }
    }
}
