using System.Diagnostics;
using Grid.Formats.Buffers;
using Grid.Node.FullSync;
using Grid.Replication.Delta;
using Grid.Replication.FullSync;
using Grid.Replication.Primary;
using Grid.Silo.CommandStream;
using Grid.Silo.FullSync;
using Grid.Silo.Pairs;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Shards;

/// <summary>
/// Runs a primary's snapshots. Sends each to its cohort, directly or through a file, and reports the outcome to the primary.
/// </summary>
/// <remarks>Used on the grain's turns only. A primary takes one snapshot at a time.</remarks>
/// <param name="shard">The shard.</param>
/// <param name="primary">The primary.</param>
/// <param name="turns">The grain's turns.</param>
/// <param name="scanTurns">The turns for scan slices, which must not call the primary.</param>
/// <param name="streams">The streams that carry the snapshots.</param>
/// <param name="syncs">The services shared by all syncs on the silo.</param>
/// <param name="settings">The settings.</param>
/// <param name="reports">Receives the outcomes.</param>
/// <param name="time">The clock.</param>
internal sealed class PrimarySnapshots(
    int shard,
    ShardPrimary primary,
    IPrimaryTurns turns,
    CopyTurns scanTurns,
    ReplicaStreams streams,
    SyncServices syncs,
    GridSettings settings,
    PrimaryReports reports,
    TimeProvider time) : IDisposable
{
    private SnapshotJob? _job;

    /// <summary>Whether a member didn't receive all of the last transfer. The sending threads read it.</summary>
    private volatile bool _hasUnservedMember;

    /// <summary>The primary's part of the syncs' traces.</summary>
    public SyncTraces Traces { get; } = new(shard);

    /// <summary>Requests one of the silo's sync slots and notifies the primary when it is granted.</summary>
    public void RequestPlace(long request) => syncs.Places.Request(primary, () => turns.Post(() =>
    {
        if (primary.IsDown)
            syncs.Places.Release(primary);
        else
            turns.Run(primary, static (primary, given, now) => primary.OnSyncPermitted(given, now), request);
    }));

    /// <summary>Releases the sync slot.</summary>
    public void ReleasePlace() => syncs.Places.Release(primary);

    /// <summary>Starts a snapshot.</summary>
    public void Begin(SnapshotPlan plan)
    {
        reports.OnSnapshotBegins(plan);
        Activity? span = Traces.OnSnapshot(plan);
        _job = new SnapshotJob(plan, new SnapshotJobSetting
        {
            Shard = shard,
            Epoch = primary.Epoch,

            // A received chunk includes its stream's ID, and the buffer pool rounds up to a power of two.
            ChunkBytes = settings.Current.SnapshotChunkBytes - StreamFrames.MaxIdBytes,
            StallTime = TimeSpan.FromMilliseconds(settings.Current.ReplicaTimeoutMs),
            MaxPause = TimeSpan.FromMilliseconds(settings.Current.MaxSyncPauseMs()),
            IsRetry = () => _hasUnservedMember,
            RateLimiter = syncs.RateLimiter,
            Effort = () => SnapshotEffort.Choose(settings.Current, plan.Transport, plan.Members, streams.IsStoringFaster),
            Files = syncs.Files,
            Instruments = syncs.Instruments,
            StreamOf = streams.SnapshotsTo,
            WhenHeldAtMost = streams.WhenHeldAtMostAsync,
            PieceBytes = streams.NextPieceBytes,
            OnTurn = scanTurns.RunAsync,
            MemberFailed = (member, reason) => turns.Post(() => Fail(member, reason)),
            Time = time,
        });
        _ = plan.Transport == SyncTransport.Disk ? SaveAsync(_job, span) : SendAsync(_job, span);
    }

    /// <summary>Sends a saved snapshot to another member.</summary>
    public void Send(SavedSnapshot saved, SnapshotMember member) => _ = SendSavedAsync(_job!, saved, _job!.Admit(member));

    /// <summary>Answers a request of a delta sync. Returns no bytes if the sync has ended.</summary>
    public async Task<byte[]> AnswerAsync(OutgoingDelta delta, byte[] request)
    {
        byte[] response;
        try
        {
            response = await syncs.Threads.RunAsync(() => ComputeAnswerAsync(delta, request));
        }
        catch (ObjectDisposedException)
        {
            return [];
        }

        syncs.Instruments.OnDeltaBytes(request.Length + response.Length);
        await Task.Delay(syncs.RateLimiter.Reserve(response.Length), time);
        return response;
    }

    /// <summary>Removes a member whose link has ended.</summary>
    public void Leave(string silo)
    {
        _job?.Leave(silo);
        Traces.OnLeft(silo);
    }

    /// <summary>Cancels a snapshot if it is still running, and deletes its file.</summary>
    public void Cancel(long snapshotId)
    {
        if (_job is not { } job || job.Plan.SnapshotId != snapshotId)
            return;
        job.Cancel();
        job.DeleteFile();
        _job = null;
    }

    /// <inheritdoc/>
    public void Dispose() => _job?.Dispose();

    private async Task<byte[]> ComputeAnswerAsync(OutgoingDelta delta, byte[] request)
    {
        using DeltaResponse response = delta.BeginResponse(request);
        await StepSlices.RunAllAsync(scanTurns.RunAsync, () => StepSlices.Run(response.Step));
        PooledBuffer item = delta.ToItem(response);
        byte[] bytes = item.Span.ToArray();
        item.Release();
        return bytes;
    }

    private async Task SendAsync(SnapshotJob job, Activity? span)
    {
        SnapshotOutcome? outcome = await CarryOutAsync(job, span, job.SendAsync);
        await job.EndScanAsync();
        _hasUnservedMember = outcome?.MembersServed != job.Plan.Members.Count;
        if (outcome is not null)
        {
            foreach (SnapshotMember member in job.Plan.Members)
                ReportSent(member);
        }

        ReportEnded(job.Plan, failed: outcome is null);
        if (_job == job)
            _job = null;
        job.Dispose();
    }

    private async Task SaveAsync(SnapshotJob job, Activity? span)
    {
        SnapshotOutcome? outcome = await CarryOutAsync(job, span, job.SaveAsync);
        await job.EndScanAsync();
        if (outcome is { } saved)
        {
            turns.Run(primary, static (primary, file, now) => primary.OnSnapshotSaved(file.SnapshotId, file.WireBytes, file.Entries, now), (job.Plan.SnapshotId, saved.WireBytes, saved.Entries));
            return;
        }

        job.DeleteFile();
        ReportEnded(job.Plan, failed: true);
    }

    private async Task SendSavedAsync(SnapshotJob job, SavedSnapshot saved, SyncMember receiver)
    {
        SnapshotMember member = receiver.Identity;
        try
        {
            bool isServed = await syncs.Threads.RunAsync(() => job.SendSavedAsync(saved, receiver))
                .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
            _hasUnservedMember = !isServed;
            if (isServed)
                ReportSent(member);
        }
        catch (Exception failure)
        {
            _hasUnservedMember = true;
            if (failure is not OperationCanceledException)
            {
                reports.LogSnapshotFailed(failure, shard, job.Plan.SnapshotId);
                turns.Run(primary, static (primary, file, _) => primary.OnSnapshotUnreadable(file.SnapshotId, file.Message), (job.Plan.SnapshotId, failure.Message));
            }

            Fail(member, "the snapshot was not sent completely");
        }
    }

    /// <summary>Runs the job and returns its outcome, or null if it was canceled or failed.</summary>
    private async Task<SnapshotOutcome?> CarryOutAsync(SnapshotJob job, Activity? span, Func<Task<SnapshotOutcome>> work)
    {
        long began = Stopwatch.GetTimestamp();
        string ended = "failed";
        try
        {
            SnapshotOutcome outcome = await syncs.Threads.RunAsync(work)
                .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
            reports.LogSnapshotTaken(shard, primary.Epoch, job.Plan.SnapshotId, outcome.Entries, outcome.RawBytes, outcome.WireBytes, outcome.MembersServed);
            ReportEncoded(job.Plan, outcome);
            span?.SetTag("grid.sync.entries", outcome.Entries);
            span?.SetTag("grid.sync.raw.size", outcome.RawBytes);
            span?.SetTag("grid.sync.wire.size", outcome.WireBytes);
            ended = "completed";
            return outcome;
        }
        catch (OperationCanceledException)
        {
            reports.LogSnapshotCancelled(shard, job.Plan.SnapshotId);
            ended = "cancelled";
        }
        catch (Exception failure)
        {
            reports.OnSnapshotFailed(shard, primary.Epoch, job.Plan.SnapshotId, failure);
        }
        finally
        {
            syncs.Instruments.OnEnded(job.Plan.Announcement.CodecName, ended, began);
            GridSpans.Stop(span, ended == "completed" ? null : ended);
        }

        return null;
    }

    private void ReportEncoded(SnapshotPlan plan, in SnapshotOutcome outcome) => turns.Run(
        primary,
        static (primary, sizes, _) => primary.OnSnapshotEncoded(sizes.SnapshotId, sizes.RawBytes, sizes.WireBytes),
        (plan.SnapshotId, outcome.RawBytes, outcome.WireBytes));

    private void ReportSent(in SnapshotMember member) =>
        turns.Run(primary, static (primary, link, now) => primary.OnSnapshotSent(link.Silo, link.Attach, now), member);

    private void ReportEnded(SnapshotPlan plan, bool failed) =>
        turns.Run(primary, static (primary, end, now) => primary.OnSnapshotEnded(end.SnapshotId, end.failed, now), (plan.SnapshotId, failed));

    private void Fail(in SnapshotMember member, string reason) =>
        turns.Run(primary, static (primary, link, now) => primary.OnMemberFailed(link.Silo, link.Attach, link.reason, now), (member.Silo, member.Attach, reason));
}
