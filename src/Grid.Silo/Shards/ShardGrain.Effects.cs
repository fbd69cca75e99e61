using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Primaries;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Silo.Contracts;
using Grid.Transport;

namespace Grid.Silo.Grains;

/// <content>Executes the primary's effects for the host. Nothing here calls back into the primary, so every await yields first.</content>
internal sealed partial class ShardGrain : IShardOwner
{
    private Action<LeaseRequest, CopyName>? _onGranted;

    IFlushable IShardOwner.Links => _streams!.Calls;

    bool IShardOwner.TrySendLater(Action send)
    {
        _streams!.Calls.Group.Join(send);
        return true;
    }

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item) =>
        _host!.NoteSending(_streams!.SendAsync(silo, item), silo, attach);

    bool IShardOwner.TrySendInline(string silo, long attach, PooledBuffer item)
    {
        if (_streams!.FindPairLink(silo, attach) is not { } link)
            return false;
        _host!.NoteSending(link.SendAsync(item), silo, attach);
        return true;
    }

    void IPrimaryOutput.Reply(object token, PooledBuffer reply) => ((ReplyToken)token).Complete(reply, operations);

    void IPrimaryOutput.WriteRecord(ShardRecord record) => _ = _record!.WriteAsync(record);

    void IPrimaryOutput.StartReplica(string silo, long endedAttach) => _ = StartReplicaAsync(silo, _host!.Primary.Epoch, endedAttach);

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies)
    {
        for (int i = 0; i < copies.Count; i++)
            leases.Ask(request, copies[i], _onGranted ??= _host!.Grant);
    }

    void IPrimaryOutput.AbandonLink(string silo)
    {
        _snapshots!.Leave(silo);
        _streams!.Abandon(silo);
    }

    void IPrimaryOutput.DrainCommandStream(string silo, long attach)
    {
        _snapshots!.Traces.OnHandoffBegan(silo, Array.Find(_host!.Primary.ViewLinks(), link => link.Silo == silo).StreamedMutations);
        _ = _host.ReportDrainedAsync(_streams!.DrainCommandsAsync(silo), silo, attach);
    }

    void IPrimaryOutput.UseSharedLink(string silo, long attach)
    {
        _streams!.UseSharedLink(silo, attach);
        _snapshots!.Traces.OnHandedOff(silo);
    }

    void IPrimaryOutput.RequestSync(long request) => _snapshots!.RequestPlace(request);

    void IPrimaryOutput.ReleaseSync() => _snapshots!.ReleasePlace();

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => _snapshots!.Begin(plan);

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => _snapshots!.Send(saved, member);

    void IPrimaryOutput.CancelSnapshot(long snapshotId) => _snapshots!.Cancel(snapshotId);

    void IPrimaryOutput.Persist() => disk.Persist(_hosted!);

    void IPrimaryOutput.Append() => disk.Append(_hosted!);

    void IPrimaryOutput.StepDown(string reason) => node.Primaries.Remove(_host!);

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details) => reports.Note(what, _shard, _primary, silo, details);

    void IPrimaryOutput.CountBacklogMiss() => reports.OnBacklogMiss();

    void IPrimaryOutput.CountMutationBytes(long rawBytes, long wireBytes, bool isCrossZone) =>
        reports.OnMutationsSent(rawBytes, wireBytes, isCrossZone);

    void IPrimaryOutput.CountLinkEnd(LinkEndReason reason) => reports.OnLinkEnded(reason);

    void IShardOwner.SetIdle(bool isIdle) => _wakes!.Rests = isIdle;

    bool IShardOwner.ExpectTurn() => _streams!.Calls.ExpectTurn();

    void IShardOwner.EndTurn() => _streams!.Calls.EndTurn();

    void IShardOwner.OnInternalError(Exception internalError, Instant now)
    {
        reports.OnInternalError(_shard, _host!.Primary.Epoch, internalError);
        _hosted!.ErrorBackoff.Note(now.MonotonicMs);
    }

    void IShardOwner.OnTermEnded(string reason)
    {
        reports.LogSteppedDown(_shard, _host!.Primary.Epoch, reason);
        node.Primaries.Remove(_host);
        lock (_hosted!.Copy.Gate)
        {
            // Another activation may have taken the copy and be starting its term.
            if (_hosted.Primary == _host.Primary)
                _hosted.Primary = null;
        }

        _primary = null;
        EndWork();
        DeactivateOnIdle();
    }

    /// <inheritdoc/>
    public Task Post(Action turn) =>
        Task.Factory.StartNew(turn, CancellationToken.None, TaskCreationOptions.DenyChildAttach, _turns);

    /// <summary>Called on any thread when a replica's silo rejects a link's items.</summary>
    private void OnRefused(string silo, long attach, string reason) => _host!.FailLink(silo, attach, reason);

    private async Task StartReplicaAsync(string silo, long epoch, long endedAttach)
    {
        try
        {
            IReplicaGrain replica = GrainFactory.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(_shard, silo));
            await replica.FollowAsync(epoch, endedAttach, takeover.Silo, admission.GetNeed(_hosted!, _forcedSilos.Contains(silo)));
        }
        catch (Exception failure)
        {
            reports.LogReplicaNotStarted(failure, _shard, silo);
        }
    }
}
