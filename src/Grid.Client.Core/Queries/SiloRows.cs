using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Rows of a query in its order, which are merged with those of other shards.</summary>
internal interface IRowSource
{
    /// <summary>The position of the next row if that has arrived, or else a position before it. Null after the last row.</summary>
    byte[]? Head { get; }

    /// <summary>Returns the row at <see cref="Head"/>, or null if it has not been read yet.</summary>
    QueryRow? TryTake();
}

/// <summary>The rows that a silo returned for its shards. If it reached the request's limit, those shards can have more.</summary>
internal sealed class SiloRows(SiloQuery request, SiloResult result) : IRowSource
{
    private int _index;

    public byte[]? Head => _index < result.Rows.Count ? result.Rows[_index].Position
        : result.Rows.Count == request.Limit ? result.Rows[^1].Position
        : null;

    public QueryRow? TryTake() => _index < result.Rows.Count ? result.Rows[_index++] : null;

    /// <summary>Returns the shards that the rows come from.</summary>
    public List<int> ListShards() => [.. request.Shards.Except(result.Declined)];
}
