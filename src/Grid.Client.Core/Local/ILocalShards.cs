using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Transport;

namespace Grid.Client.Local;

/// <summary>The primaries on the silo that hosts this client, and its replicas for linearizable reads. An external client has none.</summary>
/// <remarks>Thread-safe. No method waits for a shard.</remarks>
internal interface ILocalShards
{
    /// <summary>Returns whether the shard's primary is on this silo.</summary>
    bool Contains(int shard);

    /// <summary>Executes a linearizable read of one key on the calling thread, and appends its <see cref="OperationResult"/>.</summary>
    /// <returns>The reason if the read is declined and nothing was appended. The caller must then send it to the primary.</returns>
    ReadDecline Read(int shard, string keyspace, in Operation read, long routingVersion, PooledBuffer result);

    /// <summary>Counts a read that cannot use a copy because of an earlier call, and returns the reason to report for it.</summary>
    ReadDecline Bypass(int shard);

    /// <summary>Executes a direct query on the calling thread.</summary>
    SiloResult Query(SiloQuery query);

    /// <summary>Sends a batch to its primary.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="request">The batch. The caller keeps its reference until it has the reply.</param>
    /// <param name="receiver">Identifies the request to <paramref name="later"/>.</param>
    /// <param name="later">Receives the reply, unless <paramref name="reply"/> is set.</param>
    /// <param name="inline">Whether the batch may execute on the calling thread.</param>
    /// <param name="sentAt">A <see cref="System.Diagnostics.Stopwatch"/> timestamp. Batches that share it are counted together.</param>
    /// <param name="reply">The reply if it is already available. The caller must call <see cref="PooledBuffer.ReleaseReceived"/>.</param>
    /// <returns>False if the primary is not on this silo and nothing was sent.</returns>
    bool TrySend(
        int shard, PooledBuffer request, IReplyReceiver receiver, ILocalReplies later, bool inline, long sentAt, out PooledBuffer? reply);
}

/// <summary>Collects the replies of local primaries that were not ready when their batches were sent.</summary>
internal interface ILocalReplies
{
    /// <summary>Takes over a reply. Called on any thread, possibly under a shard's lock, so it must only queue the reply.</summary>
    void Add(IReplyReceiver receiver, PooledBuffer reply);
}
