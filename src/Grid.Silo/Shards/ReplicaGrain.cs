using System.Diagnostics;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Node.Replicas;
using Grid.Node.Telemetry;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Silo.CommandStream;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Pairs;
using Grid.Silo.Resources;
using Grid.Silo.Shards;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using Orleans.Placement;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Silo.Grains;

/// <summary>The replica of a shard on one silo. It owns a <see cref="ReplicaHost"/>, and connects it to Orleans' calls and streams.</summary>
[GrainType("grid-replica"), SiloBoundPlacement, Reentrant, KeepAlive, Immovable]
[ImplicitStreamSubscription(GridConstants.CommandStreams)]
[ImplicitStreamSubscription(GridConstants.SnapshotStreams)]
internal sealed partial class ReplicaGrain(
    GridNode node,
    CopyClock clock,
    AcknowledgementSender acknowledgements,
    ReplicationInstruments instruments,
    SyncInstruments syncs,
    EventRing events,
    GridSettings settings,
    CommandSubscribers subscribers,
    ShardSupervisor supervisor,
    PrimaryHints hints,
    SyncAdmission admission,
    SiloConditions conditions,
    InitialCopiesReadiness readiness,
    IOptions<GridZoneOptions> zone,
    ILogger<ReplicaGrain> logger) : Grain, IReplicaGrain, IReplicaOwner, IStreamSubscriptionObserver
{
    private int _shard;
    private ReplicaHost? _host;
    private CopyWaker? _wakes;
    private IShardReplicationGrain? _primary;
    private ReplicaSync? _sync;
    private SyncConditions? _conditions;
    private long _loadSince;

    /// <inheritdoc/>
    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        await supervisor.Prepared.WaitAsync(cancellationToken);
        _shard = SiloBoundKey.ShardOf(this.GetPrimaryKeyString());
        _primary = GrainFactory.GetGrain<IShardReplicationGrain>(_shard);
        _sync = new ReplicaSync(_shard, node.Copies.Silo, syncs);
        _conditions = new SyncConditions(_shard, conditions);
        _host = node.CreateReplica(_shard, this, TaskScheduler.Current);
        settings.Changed += OnSettingsChanged;
        _host.Resume();
        _wakes = clock.Wake(TaskScheduler.Current, _host.Tick, _host.TryTick);
    }

    /// <inheritdoc/>
    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        _wakes?.Dispose();
        settings.Changed -= OnSettingsChanged;
        _host?.Release();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public async Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory)
    {
        bool commands = handleFactory.StreamId.GetNamespace() == GridConstants.CommandStreams;
        await handleFactory.Create<PooledBuffer>().ResumeAsync(new ItemObserver(this, commands));
    }

    /// <inheritdoc/>
    public Task FollowAsync(long epoch, long endedAttach, string? primarySilo, SyncNeed? need)
    {
        if (primarySilo is not null)
            hints.Note(_shard, primarySilo);

        // A primary that lacks this silo's report may ask although the silo holds no data.
        if (settings.Current.HoldsData && (need is null || admission.TryAdmit(_shard, need)))
            _host!.Follow(epoch, endedAttach);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task ReleaseSpareAsync()
    {
        _host!.ReleaseSpare();
        return Task.CompletedTask;
    }

    void IReplicaOwner.Attach(AttachRequest request) => _ = AttachAsync(request);

    void IReplicaOwner.Acknowledge(in Acknowledgement acknowledgement) => acknowledgements.Send(AcknowledgeCall.From(acknowledgement));

    async Task<byte[]> IReplicaOwner.CompareAsync(long attach, byte[] request)
    {
        try
        {
            return await _primary!.CompareAsync(node.Copies.Silo, attach, request);
        }
        catch (Exception failure)
        {
            LogDeltaRequestFailed(failure, _shard);
            return [];
        }
    }

    void IReplicaOwner.Report(ReplicaEvent what, string details)
    {
        instruments.Count(what);
        _sync!.On(what);
        _conditions!.On(what);
        if (FailureLevelOf(what) is { } level)
            LogSyncFailed(level, _shard, what, details);
        else
            LogEvent(_shard, _host!.EpochFollowed, what, details);
        if (what is ReplicaEvent.LoadBegan or ReplicaEvent.DeltaBegan)
            _loadSince = Stopwatch.GetTimestamp();
        if (what == ReplicaEvent.LoadEnded)
            admission.OnLoaded(_shard);
        events.Note(what, _shard, details, _loadSince);
        readiness.OnCopyChanged();
    }

    void IReplicaOwner.SetIdle(bool isIdle) => _wakes?.Rests = isIdle;

    void IReplicaOwner.OnInternalError(Exception internalError)
    {
        if (internalError is OutOfMemoryException && _conditions!.IsSyncing)
            admission.OnOutOfMemory(_shard);
        else
            LogInternalError(internalError, _shard);
    }

    void IReplicaOwner.OnReleased() => _sync!.Drop();

    void IReplicaOwner.OnDismissed()
    {
        _conditions!.End();
        _wakes?.Dispose();
        DeactivateOnIdle();
    }

    /// <summary>Returns the log level of an event that ends a sync without success. A change of primary also drops a load.</summary>
    private static LogLevel? FailureLevelOf(ReplicaEvent what) => what switch
    {
        ReplicaEvent.LoadDropped or ReplicaEvent.DeltaDropped => LogLevel.Information,
        ReplicaEvent.LoadTruncated or ReplicaEvent.LoadStalled or ReplicaEvent.LoadOverrun or ReplicaEvent.DeltaFailed => LogLevel.Warning,
        ReplicaEvent.LoadDamaged or ReplicaEvent.LoadCorrupt or ReplicaEvent.LoadIncompatible or ReplicaEvent.LoadOverLimit => LogLevel.Warning,
        _ => null,
    };

    private void OnSettingsChanged(GridOptions changed) => _host!.Reconfigure();

    private async Task AttachAsync(AttachRequest request)
    {
        AttachAnswer? answer;
        try
        {
            AttachCall call = AttachCall.From(request, _sync!.TraceParent) with
            {
                TakesPairCalls = !subscribers.RequireStreams,
                Zone = zone.Value.Zone,
            };
            answer = await _primary!.AttachAsync(call).AsTask()
                .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception failure)
        {
            LogAttachFailed(failure, _shard);
            answer = null;
        }

        _host!.Run((replica, now) => replica.OnAttachAnswered(request.Attach, answer, now));
    }

    [LoggerMessage(EventId = 2815, Level = LogLevel.Debug, Message = "Shard {Shard}: epoch {Epoch}: replica: {What}: {Details}")]
    private partial void LogEvent(int shard, long epoch, ReplicaEvent what, string details);

    [LoggerMessage(EventId = 2833, Message = "Shard {Shard}: the replica's sync did not finish ({What}): {Cause}")]
    private partial void LogSyncFailed(LogLevel level, int shard, ReplicaEvent what, string cause);

    [LoggerMessage(EventId = 2816, Level = LogLevel.Debug,
        Message = "Shard {Shard}: failed to reach the primary; the replica will attach again")]
    private partial void LogAttachFailed(Exception failure, int shard);

    [LoggerMessage(EventId = 2817, Level = LogLevel.Warning,
        Message = "Shard {Shard}: a replication stream failed; the replica will attach again")]
    private partial void LogStreamFailed(Exception failure, int shard);

    [LoggerMessage(EventId = 2818, Level = LogLevel.Critical, Message = "Shard {Shard}: internal error in the replica; restarting it")]
    private partial void LogInternalError(Exception internalError, int shard);

    [LoggerMessage(EventId = 2871, Level = LogLevel.Debug,
        Message = "Shard {Shard}: a request of a delta sync failed; the replica will attach again")]
    private partial void LogDeltaRequestFailed(Exception failure, int shard);

    private sealed class ItemObserver(ReplicaGrain grain, bool commands) : IAsyncBatchObserver<PooledBuffer>
    {
        public async Task OnNextAsync(IList<SequentialItem<PooledBuffer>> items)
        {
            if (commands)
            {
                grain._host!.Run((replica, now) =>
                {
                    foreach (SequentialItem<PooledBuffer> item in items)
                        replica.OnCommand(item.Item.Span, now);
                });
            }
            else
            {
                foreach (SequentialItem<PooledBuffer> item in items)
                    await grain._host!.QueueSnapshotItem(item.Item);
            }

            foreach (SequentialItem<PooledBuffer> item in items)
                item.Item.ReleaseReceived();
        }

        public Task OnErrorAsync(Exception ex)
        {
            grain.LogStreamFailed(ex, grain._shard);
            return Task.CompletedTask;
        }
    }
}
