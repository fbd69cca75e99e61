using Grid.Client;
using Grid.Client.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Hosting;

namespace Grid.Resp.Sessions;

/// <summary>The cluster's data, as the connections of the RESP port use it. Implementations are thread-safe.</summary>
internal interface IRespData
{
    /// <summary>Returns the shard of a key.</summary>
    int ShardOf(string keyspace, ReadOnlySpan<byte> key);

    /// <summary>Returns the shard of a key under a given routing, if its <see cref="Storage.KeyHash"/> is known.</summary>
    int ShardOf(KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, ulong hash);

    /// <summary>Returns the shards that can hold keys of a keyspace, in ascending order.</summary>
    int[] ShardsOf(string keyspace);

    /// <summary>Sends a command, a get or a set to the call's shard, and completes the call later with a reply in RESP.</summary>
    void Send(ShardCall call, in Operation operation);

    /// <summary>Returns a keyspace for counting, clearing and watching. It does not check permissions.</summary>
    IKeyspace GetKeyspace(string name);

    /// <summary>Repeats an attempt whenever one of the keys changes, until it returns a reply.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="wait">The keys, the line and the timeout.</param>
    /// <param name="attempt">Returns a reply, or nothing. It is repeated if it throws an exception that reports an outage.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>The reply, or nothing after the timeout.</returns>
    ValueTask<GridValue<byte[]>> WaitAsync(
        string keyspace, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<byte[]>>> attempt, CancellationToken cancellation);

    /// <summary>Writes an RDB file that tears no transaction. It reads only as fast as <paramref name="write"/> completes.</summary>
    /// <exception cref="GridUnavailableException">A shard could not be read to its end.</exception>
    Task ExportAsync(SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation);

    /// <summary>Returns a number of replicas that have every acknowledged write. It may be less exact once it reaches the wanted number.</summary>
    Task<int> CountReplicasAsync(long wanted);
}
