using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>The position after which a query with a limit needs no rows, given those that its shards have sent. Thread-safe.</summary>
/// <remarks>It can be too low, because a shard that restarts adds its rows twice. A page that it ends is never the last.</remarks>
/// <param name="limit">The number of rows that the query needs.</param>
internal sealed class RowCutoff(int limit)
{
    private static readonly Comparer<byte[]> Descending = Comparer<byte[]>.Create(static (a, b) => ByteOrder.Instance.Compare(b, a));

    /// <summary>One more than the limit, so that the last needed row comes strictly before the end of every page.</summary>
    private readonly PriorityQueue<byte[], byte[]> _lowest = new(Descending);

    /// <summary>The cutoff, which never rises, or null until there are more rows than the limit.</summary>
    public byte[]? Position
    {
        get
        {
            lock (_lowest)
                return _lowest.Count > limit ? _lowest.Peek() : null;
        }
    }

    public void Add(List<QueryRow> rows)
    {
        lock (_lowest)
        {
            foreach (QueryRow row in rows)
            {
                if (_lowest.Count > limit)
                    _lowest.EnqueueDequeue(row.Position, row.Position);
                else
                    _lowest.Enqueue(row.Position, row.Position);
            }
        }
    }
}
