namespace Grid.Client.Commands;

/// <summary>Sends the commands of links to shards.</summary>
internal interface IShardCaller
{
    int ShardCount { get; }

    /// <summary>Whether the silos are configured to keep their data on disk.</summary>
    bool HasDisks { get; }

    /// <summary>Waits for a second before a call is repeated.</summary>
    Task PauseAsync(CancellationToken cancellation);

    int ShardOf(string keyspace, ReadOnlySpan<byte> key);

    /// <summary>Runs a write command on a shard, after the earlier calls to that shard, and returns the reply, which can be an error.</summary>
    Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation);
}
