using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Replication.Fetching;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <content>The events from clients, other shards and backing stores.</content>
public sealed partial class ShardPrimary
{
    /// <summary>The number of replies that are waiting for disks, a commit or the lease.</summary>
    internal int RepliesWaiting => _replies.Count;

    /// <summary>The number of held batches of long polls.</summary>
    internal int WatchersWaiting => _watchers.Count;

    internal Caches.CacheLeases Caches => _term.Caches;

    /// <summary>The largest number of batches that any client has buffered after a gap.</summary>
    internal int BatchesKeptMost => _clients.KeptMost;

    /// <inheritdoc cref="ShardKeyCheck.SharedPrefixes"/>
    internal SharedPrefixes SharedPrefixes => _intake.KeyCheck?.SharedPrefixes ?? new();

    /// <summary>The commands and permissions that the silo provides.</summary>
    internal CommandHost CommandHost
    {
        get => _executor.Commands.Host;
        set => _executor.Commands.Host = value;
    }

    /// <inheritdoc cref="WriteAdmission.CommitsAlone"/>
    internal bool CommitsAlone => _admission.CommitsAlone;

    /// <summary>Whether a step with an earlier time could neither release another caller's reply nor rely on a replica's grant.</summary>
    internal bool AcceptsEarlierTime => CommitsAlone && !_replies.MayAwaitLease;

    /// <summary>The shard's transactions. Use it only under the copy's lock.</summary>
    internal ShardTransactions Transactions => _executor.Transactions;

    /// <inheritdoc cref="ShardStores.Statuses"/>
    internal ShardStoreStatus[] StoreStatuses => Stores.Statuses;

    /// <inheritdoc cref="ShardStores.IsBusy"/>
    internal bool HasStoreWork => Stores.IsBusy;

    private ShardStores Stores => _executor.Stores;

    /// <summary>Returns the age of the oldest gap in any client's batches.</summary>
    internal long OldestHoleMs(Instant now) => _clients.OldestHoleMs(now.MonotonicMs);

    /// <summary>Restricts the primary to the keys of its own shard. Until this is called, it accepts all keys.</summary>
    /// <param name="shardCount">The cluster's number of shards.</param>
    /// <param name="shardOf">Maps a key to its shard.</param>
    public void ServeOnlyOwnKeys(int shardCount, ShardOfKey shardOf) =>
        ServeOnlyOwnKeys(shardCount, shardOf, static () => KeyspaceRouting.Initial);

    /// <summary>Restricts the primary to its own keys under a routing that can change. The primary reads the routing for each batch.</summary>
    internal void ServeOnlyOwnKeys(int shardCount, ShardOfKey shardOf, Func<KeyspaceRouting> routing)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(shardCount, _copy.Shard);
        _term.Routing = routing;
        _intake.KeyCheck = new ShardKeyCheck(_term, shardCount, shardOf, routing);
        _executor.Commands.KeyCheck = _intake.KeyCheck;
    }

    /// <summary>Prefetches the index slots for <paramref name="request"/>. Changes no data and ignores a malformed request.</summary>
    public void Expect(PooledBuffer request) => _executor.Prefetcher.Expect(request);

    /// <summary>Prefetches the records for all requests passed to <see cref="Expect"/>. Call this just before executing them.</summary>
    public void EndExpecting() => _executor.Prefetcher.EndExpecting();

    /// <summary>Prefetches the entries of a batch that is about to be executed.</summary>
    internal void Prefetch(in BatchBytes request)
    {
        _executor.Prefetcher.Expect(request);
        _executor.Prefetcher.EndExpecting();
    }

    /// <summary>Starts to prefetch what the shard knows of a client. It takes no lock, and any thread can call it.</summary>
    internal void PrefetchClientSlots(ulong client)
    {
        _clients.PrefetchSlot(client);
        _copy.Sessions.PrefetchSlot(client);
    }

    /// <summary>Continues <see cref="PrefetchClientSlots"/>, some time later.</summary>
    internal void PrefetchClient(ulong client)
    {
        _clients.PrefetchState(client);
        _copy.Sessions.PrefetchSession(client);
    }

    /// <summary>Executes a batch of operations. The reply is sent through <see cref="IPrimaryOutput.Reply"/>, now or later.</summary>
    /// <param name="token">Identifies the request to the output.</param>
    /// <param name="request">The request buffer. The primary retains it if the request has to wait.</param>
    /// <param name="now">The current time.</param>
    public void Execute(object token, PooledBuffer request, Instant now) => Execute(token, (BatchBytes)request, now);

    /// <inheritdoc cref="Execute(object, PooledBuffer, Instant)"/>
    internal void Execute(object token, in BatchBytes request, Instant now)
    {
        if (IsStillPrimary())
            _intake.Execute(token, request, now);
        else
            _output.Reply(token, ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, $"Shard {_copy.Shard} has another primary."));
    }

    /// <summary>Returns whether this step may call <see cref="ExecuteDirectly"/>. If it does, it must end with <see cref="Flush"/>.</summary>
    internal bool AcceptsDirectOperations(Instant now) =>
        IsSteady && !_term.Locks.IsInUse && _executor.Waiting.IsEmpty && HoldsLease(now) && !_pause.IsUnconfirmed(now);

    /// <summary>
    /// Executes a set or a command without a batch if its result can be released in the same step: a read of committed data, or a write
    /// that no replica has to acknowledge. The caller learns the outcome and never retries, so no session records the operation.
    /// </summary>
    /// <param name="operation">The operation, without a number.</param>
    /// <param name="routingVersion">The version of the routing that has selected this shard.</param>
    /// <param name="isSequence">See <see cref="Commands.CommandCall.IsSequence"/>.</param>
    /// <param name="result">An empty buffer. It receives the <see cref="OperationResult"/> of an answered operation.</param>
    /// <param name="now">The time of the step.</param>
    internal DirectOutcome ExecuteDirectly(in Operation operation, long routingVersion, bool isSequence, PooledBuffer result, Instant now) =>
        operation.Kind == OperationKind.ReadCommand || _admission.CanCommitAlone(now)
            ? _intake.ExecuteDirectly(operation, routingVersion, isSequence, result, now)
            : DirectOutcome.Declined;

    /// <summary>Lets commands use the keys of other shards. Call this before <see cref="Start"/>.</summary>
    internal void ConnectShards(IShardMessenger messenger) => Transactions.Connect(messenger);

    /// <inheritdoc cref="TransactionDriver.OnMessage"/>
    internal bool OnMessage(ReadOnlySpan<byte> message, Instant now) => IsStillPrimary() && _transactions.OnMessage(message, now);

    /// <summary>Lets the primary load and store entries. Call this before <see cref="Start"/>.</summary>
    internal void ConnectStores(IStoreGateway gateway) => Stores.Gateway = gateway;

    /// <summary>Handles the outcomes of <see cref="IStoreGateway.Load"/>.</summary>
    internal void OnFetched(IEnumerable<Fetch> fetches, Instant now)
    {
        Stores.OnFetched(fetches);
        AdvanceStores(now);
    }

    /// <summary>Handles the outcome of <see cref="IStoreGateway.Save"/>.</summary>
    internal void OnSaved(StoreBatch batch, Instant now)
    {
        Stores.OnSaved(batch);
        AdvanceStores(now);
    }

    /// <summary>Handles the outcome of <see cref="IStoreGateway.Await"/>.</summary>
    internal void OnBarrierEnded(StoreBarrier barrier, Instant now)
    {
        Stores.OnBarrierEnded(barrier);
        AdvanceStores(now);
    }

    /// <summary>Stores the unsaved entries without waiting for the write delay, and brings <see cref="StoreStatuses"/> up to date.</summary>
    internal void HurryStores(Instant now)
    {
        Stores.Hurry();
        AdvanceStores(now);
    }

    private void AdvanceStores(Instant now)
    {
        if (IsStillPrimary())
            _transactions.AdvanceStores(now);
    }
}
