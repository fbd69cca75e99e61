using System.Diagnostics;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Grains;

/// <content>Executes the state machine's effects. Called under the copy's lock; nothing here calls back into the state machine.</content>
internal sealed partial class ReplicaGrain
{
    void IReplicaOutput.Attach(AttachRequest request) => _ = AttachAsync(request);

    void IReplicaOutput.Acknowledge(Acknowledgement acknowledgement) => _acknowledgement = acknowledgement;

    void IReplicaOutput.Persist() => disk.Persist(_hosted!);

    ShardCopy IReplicaOutput.MakeCopy(Guid copyId) => host.MakeCopy(_shard, copyId);

    void IReplicaOutput.InstallCopy(ShardCopy next, ShardCopy old) => _hosted!.Install(next);

    void IReplicaOutput.Dismiss()
    {
        // A spare copy has no owner until it is offered again or a primary asks for it.
        if (_hosted!.Spare.TryKeep(_hosted.Copy, settings.Current.ToNodeOptions(), time.NowMs))
            _hosted.Replica = null;
        else
            _dismissed = true;
    }

    void IReplicaOutput.Report(ReplicaEvent what, string details)
    {
        instruments.Count(what);
        _sync?.On(what);
        LogEvent(_shard, _replica?.EpochFollowed ?? 0, what, details);
        if (what is ReplicaEvent.LoadBegan or ReplicaEvent.DeltaBegan)
            _loadSince = Stopwatch.GetTimestamp();
        events.Note(what, _shard, details, _loadSince);
    }

    /// <summary>Called on the disk writer thread.</summary>
    private void OnPersisted() => _ = Task.Factory.StartNew(
        () => Run(static (replica, now) => replica.OnPersisted(now)),
        CancellationToken.None,
        TaskCreationOptions.DenyChildAttach,
        _turns);

    private async Task AttachAsync(AttachRequest request)
    {
        AttachAnswer? answer;
        try
        {
            AttachCall call = AttachCall.From(request, _sync?.TraceParent) with { TakesPairCalls = !subscribers.RequireStreams };
            answer = await _primary!.AttachAsync(call).AsTask()
                .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception failure)
        {
            LogAttachFailed(failure, _shard);
            answer = null;
        }

        Run((replica, now) => replica.OnAttachAnswered(request.Attach, answer, now));
    }

    [LoggerMessage(EventId = 2815, Level = LogLevel.Debug, Message = "Shard {Shard}: epoch {Epoch}: replica: {What}: {Details}")]
    private partial void LogEvent(int shard, long epoch, ReplicaEvent what, string details);

    [LoggerMessage(EventId = 2816, Level = LogLevel.Debug,
        Message = "Shard {Shard}: failed to reach the primary; the replica will attach again")]
    private partial void LogAttachFailed(Exception failure, int shard);

    [LoggerMessage(EventId = 2817, Level = LogLevel.Warning,
        Message = "Shard {Shard}: a replication stream failed; the replica will attach again")]
    private partial void LogStreamFailed(Exception failure, int shard);
}
