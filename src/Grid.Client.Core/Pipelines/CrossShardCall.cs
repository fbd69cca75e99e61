using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Stands for a call on several shards in the pipeline of its home shard, and releases the call's claim when it has ended.</summary>
/// <remarks>
/// It outlives a canceled caller, and is its own <see cref="IRecipient"/>. The pipeline therefore withdraws the call or finds out its
/// outcome, and the call can't take effect after a later one.
/// </remarks>
internal sealed class CrossShardCall : PendingOperation, IRecipient
{
    private readonly PendingOperation _caller;
    private readonly IRecipient? _recipient;
    private readonly OperationScope _scope;
    private readonly CrossShardOrder _order;
    private KeyClaims.Claim? _claim;

    /// <param name="caller">The call.</param>
    /// <param name="scope">The scope with which the call was started.</param>
    /// <param name="homeKeyspace">The keyspace of the key that selects the home shard.</param>
    /// <param name="order">The owner of the claim.</param>
    /// <param name="claim">The granted claim on the call's keys.</param>
    public CrossShardCall(PendingOperation caller, OperationScope scope, string homeKeyspace, CrossShardOrder order, KeyClaims.Claim claim)
    {
        (_caller, _recipient, _scope, _order, _claim) = (caller, caller.Recipient, scope, order, claim);
        StandFor(caller, homeKeyspace);
    }

    public override IRecipient Recipient => this;

    public override bool CanCompleteInline => _caller.CanCompleteInline;

    public Interest Interest => _recipient?.Interest ?? (_caller.IsOver ? Interest.Withdrawn : Interest.UntilDeadline);

    public override bool Accept(int index, int shard, in OperationResult result) => TryEnd() && _caller.Accept(index, shard, result);

    public override bool Fail(int index, Exception error) => TryEnd() && _caller.Fail(index, error);

    public override void Signal() => _caller.Signal();

    /// <summary>Takes over the claim, so that it outlasts a failure of the call.</summary>
    /// <returns>Releases the claim. It can be called several times, on any thread.</returns>
    public Action KeepClaim()
    {
        KeyClaims.Claim? claim = Interlocked.Exchange(ref _claim, null);
        return () => _order.Release(Interlocked.Exchange(ref claim, null));
    }

    /// <summary>Releases the claim of a call that was not executed, and returns the call as it was started. Releases the given buffer.</summary>
    public QueuedCall Restore(in QueuedCall sent)
    {
        TryEnd();
        new OperationReader(sent.Request.Span, 1).TryRead(out Operation data);
        QueuedCall original = QueuedCall.Of(_caller, data with { Key = _caller.Keys![0].Key, Scope = _scope });
        sent.Request.Release();
        return original;
    }

    protected override void SetCancelled(OperationCanceledException error) => throw new InvalidOperationException("Only the caller has a token.");

    private bool TryEnd()
    {
        if (!TryClaim())
            return false;
        _order.Release(Interlocked.Exchange(ref _claim, null));
        return true;
    }
}
