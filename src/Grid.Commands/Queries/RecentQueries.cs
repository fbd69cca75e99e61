using Grid.Formats.Queries;

namespace Grid.Commands.Queries;

/// <summary>Keeps the collectors of recent queries, because a silo runs each query on many shards, interleaved with other queries.</summary>
/// <remarks>Thread-safe. A collector belongs to its caller from <see cref="Take"/> until <see cref="Return"/>.</remarks>
internal sealed class RecentQueries
{
    private const int MaxQueries = 256;
    private const int MaxTotalBytes = 256 << 10;

    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], RowCollector> _idle = new(ByteOrder.Instance);
    private int _bytes;

    public static RecentQueries Shared { get; } = new();

    /// <exception cref="Formats.Binary.MalformedException">The query is invalid.</exception>
    public RowCollector Take(ReadOnlySpan<byte> query)
    {
        lock (_lock)
        {
            if (_idle.GetAlternateLookup<ReadOnlySpan<byte>>().Remove(query, out _, out RowCollector? known))
            {
                _bytes -= query.Length;
                return known;
            }
        }

        return new RowCollector(query.ToArray());
    }

    public void Return(RowCollector rows)
    {
        int length = rows.EncodedQuery.Length;
        if (length > MaxTotalBytes)
            return;
        lock (_lock)
        {
            // Most queries run once, so it is cheaper to decode the few active ones again than to track their use.
            if (_idle.Count == MaxQueries || _bytes + length > MaxTotalBytes)
            {
                _idle.Clear();
                _bytes = 0;
            }

            if (_idle.TryAdd(rows.EncodedQuery, rows))
                _bytes += length;
        }
    }
}
