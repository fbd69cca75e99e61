using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Sends gets through a second session while their shard's pipeline waits for the database of a write-through keyspace.</summary>
/// <remarks>Thread-safe. Such a get claims its key in <see cref="CrossShardOrder"/>, so it keeps its order with all other operations.</remarks>
internal sealed class ReadDetours(OperationDispatcher dispatcher)
{
    private readonly Lazy<OperationDispatcher> _session = new(dispatcher.CreateSession);
    private volatile string[]? _keyspaces;

    /// <summary>Whether the cluster has a write-through keyspace. Other clusters pay only for this test.</summary>
    public bool AreNeeded => _keyspaces is not null;

    public void Update(ClusterInfo info) => _keyspaces = info.WriteThroughKeyspaces;

    public bool WaitsForDatabase(PendingOperation operation) => operation.IsWrite && _keyspaces?.Contains(operation.Keyspace) is true;

    /// <summary>Starts an admitted read, unless it must follow another operation on its key.</summary>
    /// <param name="order">The claims.</param>
    /// <param name="shard">The key's shard.</param>
    /// <param name="operation">The call.</param>
    /// <param name="index">The read's index within the call.</param>
    /// <param name="data">The read.</param>
    /// <param name="isBusy">Whether the pipeline has operations. Otherwise the read only follows earlier detours of its key.</param>
    public bool TryStart(CrossShardOrder order, int shard, PendingOperation operation, int index, in Operation data, bool isBusy)
    {
        if (order.TryClaimRead(new ShardFootprint(shard, Footprint.Of(data, operation.Keyspace, number: 0)), isBusy) is not { } claim)
            return false;

        // The second session has its own limits.
        dispatcher.Admission.ReleaseLater(1, Batch.SizeOf(data));
        DetouredRead read = new(operation, index, order, claim);
        try
        {
            _session.Value.Start(read, data);
        }
        catch (ObjectDisposedException disposed)
        {
            QueuedCall.Of(read, data).Fail(new GridUnavailableException("The client is shutting down.", disposed), dispatcher.Work);
        }

        return true;
    }

    public ValueTask CloseAsync() => _session.IsValueCreated ? _session.Value.DisposeAsync() : default;

    private sealed class DetouredRead : PendingOperation
    {
        private readonly PendingOperation _caller;
        private readonly int _index;
        private readonly CrossShardOrder _order;
        private readonly KeyClaims.Claim _claim;

        public DetouredRead(PendingOperation caller, int index, CrossShardOrder order, KeyClaims.Claim claim)
        {
            _caller = caller;
            _index = index;
            _order = order;
            _claim = claim;
            StandFor(caller, caller.Keyspace);
        }

        public override bool Accept(int index, int shard, in OperationResult result) => TryEnd() && _caller.Accept(_index, shard, result);

        public override bool Fail(int index, Exception error) => TryEnd() && _caller.Fail(_index, error);

        public override void Signal() => _caller.Signal();

        protected override void SetCancelled(OperationCanceledException error) =>
            throw new InvalidOperationException("Only the caller has a token.");

        private bool TryEnd()
        {
            if (!TryClaim())
                return false;
            _order.Release(_claim);
            return true;
        }
    }
}
