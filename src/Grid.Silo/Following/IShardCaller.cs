using Grid.Client;

namespace Grid.Silo.Following;

/// <summary>Sends the commands of links to shards.</summary>
internal interface IShardCaller
{
    int ShardCount { get; }

    int ShardOf(string keyspace, ReadOnlySpan<byte> key);

    /// <summary>Runs a write command on a shard, after the earlier calls to that shard, and returns the reply, which can be an error.</summary>
    Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation);
}
