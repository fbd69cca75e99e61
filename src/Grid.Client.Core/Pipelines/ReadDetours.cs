using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Sends the gets of a write-through keyspace through a second client, while their pipeline may wait for the database.</summary>
/// <remarks>Thread-safe. Such a get claims its key in <see cref="CrossShardOrder"/>, so it keeps its order with all other operations.</remarks>
internal sealed class ReadDetours(OperationDispatcher dispatcher)
{
    private readonly Lazy<OperationDispatcher> _session = new(dispatcher.CreateSession);

    /// <summary>Starts an admitted operation if it is a get that need not follow another operation on its key.</summary>
    /// <param name="order">The claims.</param>
    /// <param name="slot">The key's pipeline.</param>
    /// <param name="operation">The call.</param>
    /// <param name="index">The read's index within the call.</param>
    /// <param name="data">The read.</param>
    /// <param name="isBusy">Whether the pipeline has operations. Otherwise the read only follows earlier detours of its key.</param>
    public bool TryStart(CrossShardOrder order, int slot, PendingOperation operation, int index, in Operation data, bool isBusy)
    {
        if (operation is not { Kind: OperationKind.Get or OperationKind.Peek, CanCompleteInline: true })
            return false;
        if (order.TryClaimRead(slot, operation.Keyspace, data.Key, isBusy) is not { } claim)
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
