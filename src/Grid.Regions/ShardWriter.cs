using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;
using Grid.Replication.Regions;

namespace Grid.Regions;

/// <summary>Writes changes and positions to the follower's shards. Thread-safe for different shards.</summary>
internal sealed class ShardWriter(IFollowTarget target)
{
    private byte[][] _stored = [];

    /// <summary>Reads the stored positions. Call it first.</summary>
    public async Task<SourcePosition[]> LoadAsync(CancellationToken cancellation)
    {
        _stored = [.. (await target.ReadPositionsAsync(cancellation)).Select(static record => record.PositionOf(""))];
        return [.. _stored.Select(static position => SourcePosition.Read(position))];
    }

    public Task StoreAsync(int shard, SourcePosition position, CancellationToken cancellation) =>
        ApplyAsync([new ShardPart(shard) { Position = position }], cancellation);

    /// <summary>Stores a position from which no run resumes.</summary>
    public Task InvalidateAsync(int shard, CancellationToken cancellation) =>
        StoreAsync(shard, SourcePosition.Invalid((ulong)Random.Shared.NextInt64()), cancellation);

    /// <summary>Applies the changes of a sync, which leave the position as it is. Several calls can be in flight.</summary>
    public Task FillAsync(int shard, ReadOnlyMemory<byte> changes, CancellationToken cancellation) =>
        target.ApplyAsync(Add(new FollowBatch().Advance(shard, _stored[shard], _stored[shard]), [changes]), cancellation);

    /// <summary>Applies a group atomically.</summary>
    /// <exception cref="FollowException">The changes do not fit the data, and nothing was changed.</exception>
    public async Task ApplyAsync(List<ShardPart> group, CancellationToken cancellation)
    {
        FollowBatch batch = new();
        foreach (ShardPart part in group)
        {
            Add(batch.Advance(part.Shard, _stored[part.Shard], part.Position.ToArray()), part.Changes);
            if (part.Cleared is { } keyspace)
                batch.Clear(keyspace);
        }

        await target.ApplyAsync(batch, cancellation);
        foreach (PositionChange change in batch.Positions)
            _stored[change.Shard] = change.Next;
    }

    private FollowBatch Add(FollowBatch batch, List<ReadOnlyMemory<byte>> changes)
    {
        if (changes.Count == 0)
            return batch;
        PooledBuffer buffer = PooledBuffer.Rent(changes.Sum(static list => list.Length + 8) + 16);
        CommandWriter command = new CommandWriter(buffer).Add("GRID.CHANGE"u8);
        foreach (ReadOnlyMemory<byte> list in changes)
            command.Add(list.Span);
        batch.Add(target.Link.Keyspaces[0], command.Written);
        buffer.Release();
        return batch;
    }
}
