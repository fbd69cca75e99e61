using Grid.Formats.Buffers;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Requests;
using Grid.Silo.Shards;

namespace Grid.Silo.Grains;

/// <content>Executes the state machine's effects. Called under the copy's lock. Nothing here calls back into the state machine, so every
/// await yields first.</content>
internal sealed partial class ShardGrain : IPrimaryOutput
{
    private readonly TakenItems _taken = new();
    private Action<LeaseRequest, CopyName>? _onGranted;
    private string? _downReason;
    private bool _tellsLater;

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item)
    {
        if (!_isInline)
        {
            NoteSending(_streams!.SendAsync(silo, attach, item), silo, attach);
        }
        else if (_deferred.Count == 0 && _streams!.FindPairLink(silo, attach) is { } link)
        {
            _hasSentInline = true;
            NoteSending(link.SendAsync(item), silo, attach);
        }
        else
        {
            SendOnTurn(silo, attach, item);
        }
    }

    void IPrimaryOutput.Reply(object token, PooledBuffer reply) => ((ReplyToken)token).Complete(reply, operations, _shard);

    void IPrimaryOutput.WriteRecord(ShardRecord record) => OnTurn(() => _ = _record!.WriteAsync(record));

    void IPrimaryOutput.StartReplica(string silo, long endedAttach) =>
        OnTurn(() => _ = StartReplicaAsync(silo, _primary!.Epoch, endedAttach));

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies)
    {
        foreach (CopyName copy in copies)
            leases.Ask(request, copy, _onGranted ??= OnGranted);
    }

    void IPrimaryOutput.AbandonLink(string silo) => OnTurn(() =>
    {
        _snapshots!.Leave(silo);
        _streams!.Abandon(silo);
    });

    void IPrimaryOutput.RequestSync(long request) => OnTurn(() => _snapshots!.RequestPlace(request));

    void IPrimaryOutput.ReleaseSync() => OnTurn(() => _snapshots!.ReleasePlace());

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => OnTurn(() => _snapshots!.Begin(plan));

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => OnTurn(() => _snapshots!.Send(saved, member));

    void IPrimaryOutput.CancelSnapshot(long snapshotId) => OnTurn(() => _snapshots!.Cancel(snapshotId));

    void IPrimaryOutput.Persist() => disk.Persist(_hosted!, _isGathered);

    void IPrimaryOutput.StepDown(string reason) => OnTurn(() => _downReason = reason);

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details) => reports.Note(what, _shard, _primary, silo, details);

    void IPrimaryOutput.CountBacklogMiss() => reports.OnBacklogMiss();

    void IPrimaryOutput.CountLinkEnd(LinkEndReason reason) => reports.OnLinkEnded(reason);

    /// <summary>
    /// Delivers a lease grant from any thread. Grants from an earlier term are ignored, because each term numbers its own requests.
    /// </summary>
    private void OnGranted(LeaseRequest request, CopyName copy)
    {
        if (!TryInline((request, copy), static (_, primary, grant, now) => primary.IsSteady && Deliver(primary, grant, now)))
            Post(() => Run(static (primary, grant, now) => Deliver(primary, grant, now), (request, copy)));

        static bool Deliver(ShardPrimary primary, (LeaseRequest Request, CopyName Copy) grant, Instant now)
        {
            if (primary.Epoch == grant.Request.Epoch)
                primary.OnGranted(grant.Copy, grant.Request.Number, now);
            return true;
        }
    }

    /// <summary>Called on the disk writer thread.</summary>
    private void OnPersisted()
    {
        if (!TryInline(0, static (_, primary, _, now) => primary.TryPersisted(now)))
            Post(() => Run(static (primary, _, now) => primary.OnPersisted(now), 0));
    }

    /// <inheritdoc/>
    public Task Post(Action turn) =>
        Task.Factory.StartNew(turn, CancellationToken.None, TaskCreationOptions.DenyChildAttach, _turns);

    private void SendOnTurn(string silo, long attach, PooledBuffer item) =>
        OnTurn(() => NoteSending(_streams!.SendAsync(silo, attach, item), silo, attach));

    private void NoteSending(Task sending, string silo, long attach)
    {
        if (sending.IsCompletedSuccessfully)
            _taken.Add(silo, attach);
        else
            ReportSentLater(sending, silo, attach);
    }

    private void ReportSentLater(Task sending, string silo, long attach) => OnTurn(() => _ = ReportSentLaterAsync(sending, silo, attach));

    /// <summary>Reports the items that were sent synchronously. This may send more items, up to a limit per turn.</summary>
    private void ReportSent(ShardPrimary primary, Instant now)
    {
        bool some = _taken.Tell((Primary: primary, Now: now), static (told, silo, attach) => told.Primary.OnSent(silo, attach, told.Now));
        if (!some || _tellsLater)
            return;
        _tellsLater = true;
        Post(() =>
        {
            _tellsLater = false;
            Run(static (_, _, _) => { }, 0);
        });
    }

    /// <summary>Flushes the turn's replication traffic, and deactivates the grain if the term has ended.</summary>
    private void AfterTurn()
    {
        _streams!.Calls.Flush();
        if (_downReason is null || _primary is null)
            return;
        reports.LogSteppedDown(_shard, _primary.Epoch, _downReason);
        CloseInbox(_downReason);
        lock (_hosted!.Copy.Gate)
        {
            // Another activation may have taken the copy and be starting its term.
            if (_hosted.Primary == _primary)
                _hosted.Primary = null;
        }

        _primary = null;
        _taken.Clear();
        EndWork();
        DeactivateOnIdle();
    }

    /// <summary>Called on any thread when a replica's silo rejects a link's items.</summary>
    private void OnRefused(string silo, long attach, string reason) => Post(() =>
        Run(static (primary, link, now) => primary.OnLinkFailed(link.silo, link.attach, link.reason, now), (silo, attach, reason)));

    private async Task ReportSentLaterAsync(Task sending, string silo, long attach)
    {
        try
        {
            await sending.ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
            Run(static (primary, link, now) => primary.OnSent(link.silo, link.attach, now), (silo, attach));
        }
        catch (Exception failure)
        {
            Run(static (primary, link, now) => primary.OnLinkFailed(link.silo, link.attach, link.Message, now), (silo, attach, failure.Message));
        }
    }

    private async Task StartReplicaAsync(string silo, long epoch, long endedAttach)
    {
        try
        {
            await GrainFactory.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(_shard, silo)).FollowAsync(epoch, endedAttach);
        }
        catch (Exception failure)
        {
            reports.LogReplicaNotStarted(failure, _shard, silo);
        }
    }
}
