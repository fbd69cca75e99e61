using Grid.Formats.Mutations;

namespace Grid.Replication.Log;

/// <summary>
/// The first offset of each epoch of a shard, which shows whether one copy's log is a prefix of another's (the leader epoch cache of
/// Kafka's KIP-101). Every copy keeps one and sends it during attaches and syncs.
/// </summary>
/// <remarks>
/// Only the latest <see cref="EpochsMax"/> epochs are kept. A position in an older epoch requires a full sync. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ShardHistory
{
    /// <summary>The maximum number of epochs that are kept.</summary>
    public const int EpochsMax = 128;

    private readonly List<EpochStart> _starts = [];

    /// <summary>Creates an empty history.</summary>
    public ShardHistory()
    {
    }

    /// <summary>Creates a history from existing epoch starts.</summary>
    /// <exception cref="ArgumentException">The epochs or offsets are not in ascending order.</exception>
    public ShardHistory(IEnumerable<EpochStart> starts)
    {
        foreach (EpochStart start in starts)
            Begin(start.Epoch, start.FirstOffset);
    }

    /// <summary>The epochs, in ascending order.</summary>
    public IReadOnlyList<EpochStart> Starts => _starts;

    /// <summary>The latest epoch, or 0 if the history is empty.</summary>
    public long LastEpoch { get; private set; }

    /// <summary>Records that <paramref name="epoch"/> begins at <paramref name="firstOffset"/>.</summary>
    /// <exception cref="ArgumentException">The epoch or offset is not above the previous one.</exception>
    public void Begin(long epoch, long firstOffset)
    {
        if (_starts.Count > 0 && (epoch <= _starts[^1].Epoch || firstOffset <= _starts[^1].FirstOffset))
            throw new ArgumentException($"Epoch {epoch}@{firstOffset} does not follow {_starts[^1]}.");
        _starts.Add(new EpochStart(epoch, firstOffset));
        LastEpoch = epoch;
        if (_starts.Count > EpochsMax)
            _starts.RemoveAt(0);
    }

    /// <summary>Allocates room for another epoch, so that running out of memory cannot leave a mutation without its epoch.</summary>
    internal void Reserve() => _starts.EnsureCapacity(_starts.Count + 1);

    /// <summary>Records the epoch of the mutation at <paramref name="offset"/> if it is new.</summary>
    public void Observe(long epoch, long offset)
    {
        if (epoch != LastEpoch)
            Begin(epoch, offset);
    }

    /// <summary>Returns the epoch of the mutation at <paramref name="offset"/>, or 0 if it is unknown.</summary>
    public long EpochAt(long offset)
    {
        for (int i = _starts.Count - 1; i >= 0; i--)
        {
            if (_starts[i].FirstOffset <= offset)
                return _starts[i].Epoch;
        }

        return 0;
    }

    /// <summary>Removes the epochs that begin after <paramref name="offset"/>.</summary>
    public void TruncateAfter(long offset)
    {
        while (_starts.Count > 0 && _starts[^1].FirstOffset > offset)
            _starts.RemoveAt(_starts.Count - 1);
        LastEpoch = _starts.Count == 0 ? 0 : _starts[^1].Epoch;
    }

    /// <summary>Returns the last offset up to which two logs are identical, or 0 if they have no known epoch in common.</summary>
    /// <remarks>
    /// An epoch and an offset identify one mutation, and a log that holds it also holds all earlier ones. The highest shared pair therefore
    /// gives the result.
    /// </remarks>
    public static long CommonEnd(IReadOnlyList<EpochStart> left, long leftEnd, IReadOnlyList<EpochStart> right, long rightEnd)
    {
        int i = left.Count - 1, j = right.Count - 1;
        while (i >= 0 && j >= 0)
        {
            if (left[i].Epoch == right[j].Epoch)
                return left[i].FirstOffset == right[j].FirstOffset ? Math.Min(EndOf(left, i, leftEnd), EndOf(right, j, rightEnd)) : 0;
            if (left[i].Epoch > right[j].Epoch)
                i--;
            else
                j--;
        }

        return 0;
    }

    private static long EndOf(IReadOnlyList<EpochStart> starts, int i, long end) =>
        i + 1 < starts.Count ? Math.Min(starts[i + 1].FirstOffset - 1, end) : end;
}
