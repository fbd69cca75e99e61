using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Tests.Simulation;

/// <content>Executes the primary's effects.</content>
internal sealed partial class SimPrimary
{
    /// <summary>The delay after which a message may arrive at a newer link than it was sent for.</summary>
    private const int LateMs = 30;

    private long _logEndAfterStep;

    /// <summary>Whether items were sent that the host has not flushed yet.</summary>
    public bool HasUnflushedItems { get; private set; }

    /// <summary>The end of the log before the steps since the last turn, whose effects may have been deferred.</summary>
    public long DeferredFromOffset { get; private set; } = long.MaxValue;

    IFlushable IShardOwner.Links => (IFlushable?)_pairLinks?.Flush ?? this;

    bool IShardOwner.ExpectTurn() => !_gone && _pairLinks?.ExpectTurn() == true;

    void IShardOwner.EndTurn() => _pairLinks!.EndTurn();

    bool IShardOwner.TrySendLater(Action send) => !_gone && (_pairLinks?.TrySendLater(send) ?? ScopedSend.TryDefer(send));

    void IFlushable.Flush() => HasUnflushedItems = false;

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item)
    {
        CheckTurn();
        Send(silo, attach, item);
    }

    /// <summary>Opening a link needs a turn, and so do the links that use Orleans streams.</summary>
    bool IShardOwner.TrySendInline(string silo, long attach, PooledBuffer item)
    {
        bool needsTurn = _pairLinks is null ? (attach + Token + Silo.Index) % 4 == 0 : !_pairLinks.IsOpen(silo, attach);
        if (needsTurn)
            return false;
        Send(silo, attach, item);
        return true;
    }

    void IShardOwner.OnExecuting(ReplyToken token, in BatchBytes request)
    {
        if (_worker.IsBusy)
            throw _world.Violation($"Invariant 18: shard {_slot.Shard} executes a batch while a procedure is running.");
        _world.Count(_isOnTurn ? "ExecutedOnTurn" : "ExecutedInline");
        _oracle.BeforeExecute(this, token, request.Span);
    }

    void IShardOwner.OnAcknowledging(in Acknowledgement acknowledgement) => _world.Touch(_slot.Shard);

    void IShardOwner.SetIdle(bool isIdle)
    {
        _world.Touch(_slot.Shard);
        DeferredFromOffset = _isOnTurn ? long.MaxValue : Math.Min(DeferredFromOffset, _logEndAfterStep);
        _logEndAfterStep = Core.LogEnd;
        if (!Core.IsDown && Core.LogEnd > _lastOffset)
            throw _world.Violation($"Invariant 17: {Silo.Name} appends to shard {_slot.Shard} after a pause in which it was deposed");
    }

    void IShardOwner.OnInternalError(Exception internalError, Instant now) => _world.Fail($"A step of the primary of shard {_slot.Shard} threw {internalError}");

    void IShardOwner.OnTermEnded(string reason) => _world.After(20_000, Silo, () =>
    {
        if (!_gone && _submitted.Exists(static token => !token.IsAnswered))
            _world.Fail($"Invariant 12: shard {_slot.Shard} leaves a request unanswered after epoch {Core.Epoch} has ended.");
    });

    void IPrimaryOutput.Reply(object token, PooledBuffer reply)
    {
        // The procedure of a silo that has died still returns.
        if (_gone)
            return;
        _oracle.OnReply(this, token, reply.Span);
        ((ReplyToken)token).Complete(reply);
    }

    /// <summary>
    /// Notifies the oracle at once, because the first of many batches in one step may be trimmed from the log before the step ends.
    /// </summary>
    void IPrimaryOutput.NoteExecuted(object token, long logEnd) => _oracle.OnExecuted(this);

    void IPrimaryOutput.WriteRecord(ShardRecord record)
    {
        CheckTurn();
        _oracle.OnProposal(this, record);
        _pairLinks?.CheckNewMembers(record);
        _world.Store.CompareAndSet(Silo, record, Core.Record.Nonce, () => !_gone && !Core.IsDown, (outcome, current) =>
            Turn(() => Core.OnRecordWritten(outcome, current, Now)));
    }

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies)
    {
        foreach (CopyName name in copies)
        {
            if (_world.Find(name.Silo) is { } there)
                _world.Announce(Silo, there, () => Grant(there, request, name));
        }
    }

    void IPrimaryOutput.Persist() => Silo.Disk?.Persist(_slot.Shard);

    void IPrimaryOutput.Append() => Silo.Disk?.Append(_slot.Shard);

    void IPrimaryOutput.RequestSync(long request) => Silo.Places.Request(this, request);

    void IPrimaryOutput.ReleaseSync() => Silo.Places.Release(this);

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan)
    {
        _oracle.OnSnapshot(this, plan, CapabilitiesOf);
        _world.Count($"Snapshot{(plan.Announcement.Compressed ? plan.Announcement.Codec.ToString() : "Plain")}");
        Job = new SnapshotJob(_world, this, plan);
        Job.Begin();
    }

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member)
    {
        _oracle.OnSending(this, saved, member, CapabilitiesOf(member));
        _world.Count($"Sends{(saved.Announcement.Compressed ? "Packed" : "Plain")}File");
        if (_corruptFiles.Contains(saved.Announcement.SnapshotId))
            _oracle.NoteCause(member.Silo, "its file is corrupt");
        byte[] file = _files[saved.Announcement.SnapshotId];
        PieceStream stream = new(_world, this, saved.Announcement, member, Options.Checksums, _world.Random.Between(64, 4096), isFile: true);
        _sendings[member.Silo] = stream;
        stream.Begin();
        stream.SendFile(file, saved.Entries, () =>
        {
            _sendings.Remove(member.Silo);
            SnapshotSent(member.Silo, member.Attach);
        });
    }

    void IPrimaryOutput.CancelSnapshot(long snapshotId)
    {
        _oracle.OnSnapshotCancelled(this, snapshotId);
        _files.Remove(snapshotId);
        if (Job is { } job && job.Plan.SnapshotId == snapshotId)
            _world.After(10, Silo, job.Cancel);
        foreach (PieceStream sending in _sendings.Values.Where(sending => sending.SnapshotId == snapshotId).ToArray())
            CancelSending(sending);
    }

    void IPrimaryOutput.StartReplica(string silo, long endedAttach)
    {
        CheckTurn();
        if (_avoided.Contains(silo) && !Core.Record.Members.Any(member => member.Silo == silo) && Core.Wanted?.Contains(silo) != true)
            throw _world.Violation($"Shard {_slot.Shard}: a replica is begun on {silo}, which drains.");
        if (_world.Find(silo) is { } there)
        {
            long sentAtMs = _world.NowMs;
            _world.Announce(Silo, there, () =>
            {
                if (_world.NowMs - sentAtMs > LateMs)
                    _oracle.NoteCause(silo, "a word to follow that came late");
                there.Slot(_slot.Shard).Follow(Core.Epoch, endedAttach);
            });
        }
    }

    void IPrimaryOutput.AbandonLink(string silo)
    {
        CheckTurn();
        _pairLinks?.Close(silo);
        CommandPipe(silo).Clear();
        SnapshotPipe(silo).Clear();
        Job?.Forget(silo);
        if (_sendings.Remove(silo, out PieceStream? sending))
            sending.Abandon();
    }

    void IPrimaryOutput.DrainCommandStream(string silo, long attach)
    {
        CheckTurn();
        Task draining = CommandPipe(silo).DrainAsync();
        _world.Count(draining.IsCompleted ? "DrainOfEmptyStream" : "DrainOfItems");
        _ = Host.ReportDrainedAsync(draining, silo, attach);
    }

    void IPrimaryOutput.UseSharedLink(string silo, long attach)
    {
        CheckTurn();
        _pairLinks!.Open(silo, attach);
    }

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details)
    {
        _world.Count(surrendered ? "Surrendered" : "HandOverGivenUp");
        AbortedHandOvers += surrendered ? 0 : 1;
        if (surrendered)
            _oracle.OnSurrender(this, receiver);
        if (surrendered)
            _slot.Surrendered = new SurrenderedReign(Core.Epoch, receiver);
        if (surrendered && _world.Find(receiver.Silo) is { } there)
            _world.After(_world.Random.Below(2000), Silo, () => _world.Announce(Silo, there, there.Slot(_slot.Shard).Activate));
    }

    void IPrimaryOutput.StepDown(string reason)
    {
        CheckTurn();
        _world.Count("StepDown");
        Silo.Front.Shards.Remove(Host);
        _world.Note($"{Silo.Name} shard {_slot.Shard} epoch {Core.Epoch} steps down: {reason}");
        _oracle.OnTermEnds(this);
        _world.After(1, Silo, () =>
        {
            Job?.Cancel();
            _slot.Ghosts.Remove(this);
            if (_slot.Primary != this)
                return;
            _slot.Primary = null;
            if (_slot.Copy == Copy && _slot.Coming is null)
                _slot.StartReplica();
        });
    }

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details)
    {
        AbortedSnapshots += what == PrimaryEvent.SnapshotGivenUp ? 1 : 0;
        _oracle.OnReport(this, what, silo, details);
        _world.Count(what.ToString());
        _world.Note($"{Silo.Name} shard {_slot.Shard} epoch {Core.Epoch}: {what} {silo} {details}");
    }

    private void Send(string silo, long attach, PooledBuffer item)
    {
        if (_pairLinks?.IsOpen(silo, attach) == true)
        {
            _pairLinks.Send(silo, attach, item);
            return;
        }

        if (_pairLinks is null)
            HasUnflushedItems = true;
        else if (LinkItem.HasMutations(item.Span))
            _world.Count("StreamedMutations");
        Damage(item, silo);
        CommandPipe(silo).Send(item, attach, () => ItemSent(silo, attach));
    }

    private void CheckTurn()
    {
        if (!_isOnTurn)
            throw _world.Violation($"Shard {_slot.Shard}: an effect that needs a turn runs outside one.");
    }

    /// <summary>Simulates discarding a saved snapshot while its last piece is in flight to a member.</summary>
    private void CancelSending(PieceStream sending)
    {
        _world.Count("SendingCancelled");
        SnapshotMember member = sending.Member;
        _sendings.Remove(member.Silo);
        sending.Abandon();
        _world.After(10, Silo, () => MemberFailed(member.Silo, member.Attach, "the snapshot was not sent to its end"));
    }

    private ReplicaCapabilities CapabilitiesOf(SnapshotMember member) => _attached[(member.Silo, member.Attach)];

    private void Grant(SimSilo there, LeaseRequest request, CopyName name)
    {
        if (there.Slot(_slot.Shard).Copy is not { } copy || copy.Name != name)
            return;
        bool granted = copy.TryGrant(request.Epoch, request.RecordVersion, request.LeaseMs, _world.Now(there).MonotonicMs) || _world.Plan.Broken.HasFlag(RuntimeBug.GrantsToAnyEpoch);
        if (!granted)
            return;
        if (request.LeaseMs > 0)
            _oracle.OnGrant(request.Epoch, name);
        _world.Announce(there, Silo, () =>
        {
            if (!_gone)
                Host.Grant(request, name);
        });
    }

    /// <summary>Corrupts the inside of a compressed item, which only the frame's own checksums detect.</summary>
    private void Damage(PooledBuffer item, string silo)
    {
        bool packed = item.Span[1] == (byte)LinkItemKind.PackedMutations && item.Length > LinkItem.HeadLength;
        if (!packed || !Options.Checksums || !_world.Chaos || !_world.Random.Chance(_world.Plan.PayloadCorruption / 8))
            return;
        _world.Count("DamagedInFrame");
        _oracle.NoteCause(silo, "a payload corrupted");
        item.WritableSpan[LinkItem.HeadLength + _world.Random.Below(item.Length - LinkItem.HeadLength)] ^= 0x04;
        LinkItem.Seal(item);
    }
}
