using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Snapshots;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Pairs;
using Grid.Silo.Shards;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.Placement;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Silo.Grains;

/// <summary>
/// The replica of a shard on one silo. It wraps <see cref="ShardReplica"/>, feeds it stream items and ticks, and executes its effects.
/// </summary>
/// <remarks>
/// The copy belongs to the silo's copy host. When a primary takes it over in place, this grain's owner token becomes invalid and the grain
/// releases the copy. It takes the copy again when a primary asks it to follow.
/// </remarks>
[GrainType("grid-replica"), SiloBoundPlacement, Reentrant, KeepAlive, Immovable]
[ImplicitStreamSubscription(GridConstants.CommandStreams)]
[ImplicitStreamSubscription(GridConstants.SnapshotStreams)]
internal sealed partial class ReplicaGrain(
    CopyHost host,
    CopyClock clock,
    AcknowledgementSender acknowledgements,
    ReplicationInstruments instruments,
    SyncInstruments syncs,
    EventRing events,
    GridSettings settings,
    BackgroundThreads background,
    PagePool pages,
    CopyWriter disk,
    CopyBases bases,
    CommandSubscribers subscribers,
    ShardSupervisor supervisor,
    ILogger<ReplicaGrain> logger,
    TimeProvider time)
    : Grain, IReplicaGrain, IReplicaOutput, ICommandReceiver, IStreamSubscriptionObserver
{
    private TaskScheduler _turns = TaskScheduler.Default;
    private CopyWaker? _wakes;
    private int _shard;
    private HostedCopy? _hosted;
    private ShardReplica? _replica;
    private IShardReplicationGrain? _primary;
    private Acknowledgement? _acknowledgement;
    private ReplicaSync? _sync;
    private bool _dismissed;
    private long _loadSince;

    /// <inheritdoc/>
    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        await supervisor.Prepared.WaitAsync(cancellationToken);
        _shard = SiloBoundKey.ShardOf(this.GetPrimaryKeyString());
        _primary = GrainFactory.GetGrain<IShardReplicationGrain>(_shard);
        _turns = TaskScheduler.Current;
        _sync = new ReplicaSync(_shard, host.Silo, syncs);
        settings.Changed += OnSettingsChanged;

        // Resume a copy that a previous activation left behind. Otherwise, its primary would wait for the replica timeout.
        if (host.Find(_shard) is { Primary: null, Copy.State: CopyState.Complete })
            Take(epoch: 0);
        _wakes = clock.Wake(_turns, OnTick, TryTick);
    }

    /// <inheritdoc/>
    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        _wakes?.Dispose();
        settings.Changed -= OnSettingsChanged;
        LetGo();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public async Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory)
    {
        bool commands = handleFactory.StreamId.GetNamespace() == GridConstants.CommandStreams;
        await handleFactory.Create<PooledBuffer>().ResumeAsync(new ItemObserver(this, commands));
    }

    /// <inheritdoc/>
    public Task FollowAsync(long epoch, long endedAttach)
    {
        Take(epoch);
        Run((replica, now) =>
        {
            replica.OnNewEpoch(epoch, now);
            replica.Follow(endedAttach, now);
        });
        return Task.CompletedTask;
    }

    private void OnSettingsChanged(GridOptions changed)
    {
        // The replica must see each change, also one that is undone before the grain's turn: that is how an operator retries a fault.
        ReplicaOptions options = settings.ReplicaOptions;
        _ = Task.Factory.StartNew(
            () => Run((replica, now) => replica.Reconfigure(options, now)), CancellationToken.None, TaskCreationOptions.DenyChildAttach, _turns);
    }

    private void OnTick()
    {
        Run(static (replica, now) => replica.Tick(now));
        if (_hosted is { } hosted)
            disk.KeepUp(hosted);
        else
            _wakes!.Rests = true;
    }

    /// <summary>Ticks a replica that follows its primary, on any thread. In other phases, a tick has effects that need a turn.</summary>
    private bool TryTick()
    {
        if (_hosted is not { } hosted || _replica?.Phase != ReplicaPhase.Following || _base is not null || _dismissed)
            return false;
        (bool ownsCopy, Acknowledgement? acknowledgement) = Step(hosted, 0, static (replica, _, now) =>
        {
            if (replica.Phase == ReplicaPhase.Following)
                replica.Tick(now);
        });
        if (acknowledgement is { } pending)
            acknowledgements.Send(AcknowledgeCall.From(pending));
        disk.KeepUp(hosted);
        return ownsCopy;
    }

    /// <summary>Takes ownership of the silo's copy, unless a primary is using it or this grain already owns it.</summary>
    private void Take(long epoch)
    {
        HostedCopy hosted = host.GetOrCreate(_shard);
        if (_replica is { } replica && _hosted == hosted && hosted.Use(copy => IsAt(hosted, copy, replica)))
            return;
        LetGo();
        hosted.Use(copy =>
        {
            if (hosted.IsFreed)
                return false;
            if (hosted.Primary is { IsDown: false })
            {
                // The local primary was deposed but does not know it yet. It steps down on its next turn and frees the copy.
                copy.Observe(epoch, 0);
                return false;
            }

            hosted.Replica?.Dispose();
            hosted.Persisted = OnPersisted;
            hosted.Commands = this;
            _replica = hosted.Replica = new ShardReplica(copy, copy.TakeOwnership(), host.NextAttachBase(), settings.ReplicaOptions, SiloEntropy.Instance, this);
            _hosted = hosted;
            return true;
        });
    }

    /// <summary>Delivers one event to the state machine and executes its effects.</summary>
    private void Run(Action<ShardReplica, Instant> step)
    {
        if (_replica is null || _hosted is not { } hosted)
            return;
        if (Step(hosted, step, static (replica, step, now) => step(replica, now)) is (true, var acknowledgement))
            AfterTurn(hosted, acknowledgement);
        else
            LetGo();
    }

    /// <summary>
    /// Delivers one event to the state machine under the current copy's lock, on any thread. Effects that need the grain's turn are
    /// executed on the next tick.
    /// </summary>
    private StepOutcome Step<T>(HostedCopy hosted, T argument, Action<ShardReplica, T, Instant> step)
        where T : allows ref struct => hosted.Use(
            new PendingStep<T> { Grain = this, Hosted = hosted, Argument = argument, Step = step },
            static (copy, call) => call.Grain.StepLocked(call.Hosted, copy, call.Argument, call.Step));

    private StepOutcome StepLocked<T>(HostedCopy hosted, ShardCopy copy, T argument, Action<ShardReplica, T, Instant> step)
        where T : allows ref struct
    {
        if (_replica is not { } replica || !IsAt(hosted, copy, replica))
            return default;
        _acknowledgement = null;
        try
        {
            step(replica, argument, time.Now);
        }
        catch (Exception internalError)
        {
            // No thread may use this state machine again.
            LogInternalError(internalError, _shard);
            hosted.Replica = null;
            return default;
        }

        _wakes?.Rests = replica.Rests && _base is null;
        return new StepOutcome(OwnsCopy: true, _acknowledgement);
    }

    private static bool IsAt(HostedCopy hosted, ShardCopy copy, ShardReplica replica) =>
        !hosted.IsFreed && hosted.Replica == replica && copy == replica.Copy && copy.IsOwnedBy(replica.OwnerToken);

    /// <inheritdoc/>
    bool ICommandReceiver.TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, out Acknowledgement? acknowledgement)
    {
        (bool taken, acknowledgement) = Step(hosted, item, static (replica, item, now) => replica.OnCommand(item, now));
        return taken;
    }

    private void AfterTurn(HostedCopy hosted, Acknowledgement? acknowledgement)
    {
        if (acknowledgement is { } pending)
            acknowledgements.Send(AcknowledgeCall.From(pending));

        if (_base is { } received && _replica?.Load?.Target != received.Copy)
            EndBase(received);
        if (!_dismissed)
            return;
        LetGo();
        host.Drop(hosted);
        _wakes?.Dispose();
        DeactivateOnIdle();
    }

    /// <summary>The state may be inconsistent after an exception, so a new state machine starts from the copy.</summary>
    [LoggerMessage(EventId = 2818, Level = LogLevel.Critical, Message = "Shard {Shard}: internal error in the replica; restarting it")]
    private partial void LogInternalError(Exception internalError, int shard);

    private void LetGo()
    {
        if (_replica is { } replica && _hosted is { } hosted)
        {
            hosted.Use(_ =>
            {
                replica.Dispose();
                if (hosted.Replica == replica)
                    hosted.Replica = null;
                return true;
            });
        }

        _sync?.Drop();
        _replica = null;
        _hosted = null;
        if (_base is { } received)
            EndBase(received);
        _dismissed = false;
    }

    private readonly ref struct PendingStep<T>
        where T : allows ref struct
    {
        public required ReplicaGrain Grain { get; init; }

        public required HostedCopy Hosted { get; init; }

        public required T Argument { get; init; }

        public required Action<ShardReplica, T, Instant> Step { get; init; }
    }

    private readonly record struct StepOutcome(bool OwnsCopy, Acknowledgement? Acknowledgement);

    private sealed class ItemObserver(ReplicaGrain grain, bool commands) : IAsyncBatchObserver<PooledBuffer>
    {
        public async Task OnNextAsync(IList<SequentialItem<PooledBuffer>> items)
        {
            if (commands)
            {
                grain.Run((replica, now) =>
                {
                    foreach (SequentialItem<PooledBuffer> item in items)
                        replica.OnCommand(item.Item.Span, now);
                });
            }
            else
            {
                foreach (SequentialItem<PooledBuffer> item in items)
                    await grain.QueueSnapshotItem(item.Item, start: 0);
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
