using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Node.Primaries;

/// <summary>Passes a primary's effects to its owner. Outside a turn, effects that need one are deferred to the next turn, in order.</summary>
/// <remarks>Guarded by the copy's lock.</remarks>
/// <param name="owner">Executes the effects.</param>
/// <param name="requestTurn">Schedules a turn that calls <see cref="RunDeferred"/>.</param>
internal sealed class ShardEffects(IShardOwner owner, Action requestTurn) : IPrimaryOutput, IWaitObserver
{
    private readonly IWaitObserver? _observer = owner as IWaitObserver;
    private readonly Queue<Action> _deferred = new();
    private bool _hasSentInline;

    /// <summary>Gets or sets whether the current step runs on a turn.</summary>
    public bool IsOnTurn { get; set; }

    public bool HasDeferred { get; private set; }

    /// <summary>Why the primary has stepped down. Set on a turn, after all earlier effects.</summary>
    public string? DownReason { get; private set; }

    /// <summary>Returns whether items were sent outside a turn since the last call, so that the links must be flushed.</summary>
    public bool TakeHasSent()
    {
        bool hasSent = _hasSentInline;
        _hasSentInline = false;
        return hasSent;
    }

    /// <summary>Records that mutations wait for the next flush of the links.</summary>
    public void RequestFlush() => _hasSentInline = true;

    public void RunDeferred()
    {
        while (_deferred.TryDequeue(out Action? effect))
            effect();
        HasDeferred = false;
    }

    public void Send(string silo, long attach, PooledBuffer item)
    {
        if (IsOnTurn)
            owner.Send(silo, attach, item);
        else if (!HasDeferred && owner.TrySendInline(silo, attach, item))
            _hasSentInline = true;
        else
            SendOnTurn(silo, attach, item);
    }

    public void WriteRecord(ShardRecord record) => OnTurn(() => owner.WriteRecord(record));

    public void StartReplica(string silo, long endedAttach) => OnTurn(() => owner.StartReplica(silo, endedAttach));

    public void AbandonLink(string silo) => OnTurn(() => owner.AbandonLink(silo));

    void IPrimaryOutput.DrainCommandStream(string silo, long attach) => OnTurn(() => owner.DrainCommandStream(silo, attach));

    void IPrimaryOutput.UseSharedLink(string silo, long attach) => OnTurn(() => owner.UseSharedLink(silo, attach));

    public void RequestSync(long request) => OnTurn(() => owner.RequestSync(request));

    public void ReleaseSync() => OnTurn(owner.ReleaseSync);

    public void BeginSnapshot(SnapshotPlan plan) => OnTurn(() => owner.BeginSnapshot(plan));

    public void SendSnapshot(SavedSnapshot saved, SnapshotMember member) => OnTurn(() => owner.SendSnapshot(saved, member));

    public void CancelSnapshot(long snapshotId) => OnTurn(() => owner.CancelSnapshot(snapshotId));

    public void StepDown(string reason) => OnTurn(() =>
    {
        DownReason = reason;
        owner.StepDown(reason);
    });

    public void Reply(object token, PooledBuffer reply) => owner.Reply(token, reply);

    public void AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies) => owner.AskGrants(request, copies);

    public void Persist() => owner.Persist();

    public void Append() => owner.Append();

    public void EndHandOver(CopyName receiver, bool surrendered, string details) => owner.EndHandOver(receiver, surrendered, details);

    public void Report(PrimaryEvent what, string silo, string details) => owner.Report(what, silo, details);

    public void CountBacklogMiss() => owner.CountBacklogMiss();

    public void CountMutationBytes(long rawBytes, long wireBytes, bool isCrossZone) =>
        owner.CountMutationBytes(rawBytes, wireBytes, isCrossZone);

    public void CountLinkEnd(LinkEndReason reason) => owner.CountLinkEnd(reason);

    public void CountOperations(object token, Keyspace? keyspace, OperationKind kind, OperationStatus status, int count) =>
        owner.CountOperations(token, keyspace, kind, status, count);

    public void NoteExecuted(object token, long offset) => owner.NoteExecuted(token, offset);

    void IWaitObserver.InspectWaits(RequestWaits waits, Instant now) => _observer?.InspectWaits(waits, now);

    public void CountExpired(Keyspace keyspace) => owner.CountExpired(keyspace);

    public void CountEvicted(Keyspace keyspace) => owner.CountEvicted(keyspace);

    /// <summary>A separate method, so that <see cref="Send"/> allocates no closure on its other paths.</summary>
    private void SendOnTurn(string silo, long attach, PooledBuffer item) => OnTurn(() => owner.Send(silo, attach, item));

    private void OnTurn(Action effect)
    {
        if (IsOnTurn)
        {
            effect();
            return;
        }

        _deferred.Enqueue(effect);
        HasDeferred = true;
        if (_deferred.Count == 1)
            requestTurn();
    }
}
