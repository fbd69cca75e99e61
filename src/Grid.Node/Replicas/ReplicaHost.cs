using System.Diagnostics.CodeAnalysis;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Replication.Time;

namespace Grid.Node.Replicas;

/// <summary>Runs a shard's replica on this node's copy. Every item, tick and response reaches the replica as a step under the copy's lock.</summary>
/// <remarks>
/// <para>
/// The copy belongs to the <see cref="CopyHost"/>. When a primary takes it over in place, the host's owner token becomes invalid, and the
/// host refuses all items and releases the copy. It takes the copy again when a primary asks it to follow.
/// </para>
/// <para>Call the members on a turn, unless they say otherwise. The items of pair calls run on the thread that receives them.</para>
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "Release disposes the replica, and the host can take a copy again afterward.")]
internal sealed partial class ReplicaHost(int shard, IReplicaOwner owner, TaskScheduler turns, ReplicaServices services)
    : IReplicaOutput, ICommandReceiver
{
    private HostedCopy? _hosted;
    private ShardReplica? _replica;
    private Acknowledgement? _acknowledgement;
    private StepTime _time = new();
    private bool _isDismissed;

    /// <summary>The epoch of the current link, or 0 if there is none.</summary>
    public long EpochFollowed => _replica?.EpochFollowed ?? 0;

    /// <summary>Takes a complete copy that an earlier host has left behind. Otherwise, its primary would wait for the replica timeout.</summary>
    public void Resume()
    {
        if (services.Copies.Find(shard) is { Primary: null, Copy.State: CopyState.Complete })
            Take(epoch: 0);
    }

    /// <summary>Attaches to the primary of an epoch, even if the replica considers the link <paramref name="endedAttach"/> open.</summary>
    public void Follow(long epoch, long endedAttach)
    {
        Take(epoch);
        Run((replica, now) =>
        {
            replica.OnNewEpoch(epoch, now);
            replica.Follow(endedAttach, now);
        });
    }

    /// <summary>Offers a spare copy to its primary once more, and lets it be deleted if the primary does not need it.</summary>
    public void ReleaseSpare()
    {
        if (services.Copies.Find(shard) is not { IsSpare: true } hosted)
            return;
        hosted.Spare.Release();
        Follow(epoch: 0, endedAttach: 0);
    }

    /// <summary>Applies the current settings on a later turn. Call this on any thread, once for every change.</summary>
    public void Reconfigure()
    {
        // The replica must see each change, also one that is undone before the turn: that is how an operator retries a fault.
        ReplicaOptions options = services.Settings.Current.Replica;
        Post((replica, now) => replica.Reconfigure(options, now));
    }

    public void Tick()
    {
        Run(static (replica, now) => replica.Tick(now));
        if (_hosted is { } hosted)
            services.Journal?.KeepUp(hosted);
        else
            owner.SetIdle(true);
    }

    /// <summary>Ticks a replica that follows its primary, on any thread. Returns false if the tick has effects that need a turn.</summary>
    public bool TryTick()
    {
        if (_hosted is not { } hosted || _replica?.Phase != ReplicaPhase.Following || _base is not null || _isDismissed)
            return false;
        bool ownsCopy = RunOffTurn(hosted, static (replica, now) =>
        {
            if (replica.Phase == ReplicaPhase.Following)
                replica.Tick(now);
        });
        services.Journal?.KeepUp(hosted);
        return ownsCopy;
    }

    /// <summary>Runs a step and its effects. Does nothing while the host has no copy.</summary>
    public void Run(Action<ShardReplica, Instant> step)
    {
        if (_replica is null || _hosted is not { } hosted)
            return;
        if (RunOffTurn(hosted, step))
            AfterTurn(hosted);
        else
            Release();
    }

    /// <summary>Stops the replica, and leaves the copy to a later owner.</summary>
    public void Release()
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

        owner.OnReleased();
        _replica = null;
        _hosted = null;
        if (_base is { } received)
            EndBase(received);
        _isDismissed = false;
    }

    bool ICommandReceiver.TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, Instant receivedAt, out Acknowledgement? acknowledgement) =>
        TryStep(hosted, item, static (replica, item, now) => replica.OnCommand(item, now), receivedAt, out acknowledgement);

    void IReplicaOutput.Attach(AttachRequest request) => owner.Attach(request);

    void IReplicaOutput.Acknowledge(Acknowledgement acknowledgement) => _acknowledgement = acknowledgement;

    bool IReplicaOutput.AreReadsWanted(Instant now) => services.Reads.AreWanted(now.MonotonicMs);

    void IReplicaOutput.Persist() => services.Journal?.Persist(_hosted!);

    ShardCopy IReplicaOutput.MakeCopy(Guid copyId) => services.Copies.MakeCopy(shard, copyId);

    void IReplicaOutput.InstallCopy(ShardCopy next, ShardCopy old) => _hosted!.Install(next);

    void IReplicaOutput.Report(ReplicaEvent what, string details) => owner.Report(what, details);

    void IReplicaOutput.Dismiss()
    {
        // A spare copy has no owner until it is offered again or a primary asks for it.
        if (_hosted!.Spare.TryKeep(_hosted.Copy, services.Settings.Current, services.Now().MonotonicMs))
            _hosted.Replica = null;
        else
            _isDismissed = true;
    }

    private static bool IsAt(HostedCopy hosted, ShardCopy copy, ShardReplica replica) =>
        !hosted.IsFreed && hosted.Replica == replica && copy == replica.Copy && copy.IsOwnedBy(replica.OwnerToken);

    /// <summary>Takes ownership of the node's copy, unless a primary is using it or this host already owns it.</summary>
    private void Take(long epoch)
    {
        CopyHost copies = services.Copies;
        HostedCopy hosted = copies.GetOrCreate(shard);
        if (_replica is { } replica && _hosted == hosted && hosted.Use(copy => IsAt(hosted, copy, replica)))
            return;
        Release();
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
            hosted.Persisted = () => Post(static (persisted, now) => persisted.OnPersisted(now));
            hosted.Commands = this;
            ReplicaOptions options = services.Settings.Current.Replica;
            _replica = new ShardReplica(copy, copy.TakeOwnership(), copies.NextAttachBase(), options, copies.Entropy, this);
            hosted.Replica = _replica;
            _hosted = hosted;
            return true;
        });
    }

    private void Post(Action<ShardReplica, Instant> step) =>
        _ = Task.Factory.StartNew(() => Run(step), CancellationToken.None, TaskCreationOptions.DenyChildAttach, turns);

    /// <summary>Runs a step on the calling thread, sends its acknowledgement, and returns whether this host still owns the copy.</summary>
    private bool RunOffTurn(HostedCopy hosted, Action<ShardReplica, Instant> step)
    {
        bool ownsCopy = TryStep(hosted, step, static (replica, step, now) => step(replica, now), null, out Acknowledgement? reported);
        if (reported is { } acknowledgement)
            owner.Acknowledge(acknowledgement);
        return ownsCopy;
    }

    /// <summary>Runs a step under the current copy's lock, on any thread. Effects that need a turn are executed on the next tick.</summary>
    /// <returns>Whether this host still owns the copy.</returns>
    private bool TryStep<T>(
        HostedCopy hosted, T argument, Action<ShardReplica, T, Instant> step, Instant? receivedAt, out Acknowledgement? acknowledgement)
        where T : allows ref struct
    {
        acknowledgement = null;
        using HostedCopy.Scope scope = hosted.Enter();
        if (_replica is not { } replica || !IsAt(hosted, scope.Copy, replica))
            return false;
        _acknowledgement = null;
        try
        {
            step(replica, argument, _time.Advance(receivedAt ?? services.Now()));
        }
        catch (Exception internalError)
        {
            // No thread may use this state machine again.
            owner.OnInternalError(internalError);
            hosted.Replica = null;
            return false;
        }

        owner.SetIdle(replica.Rests && _base is null);
        acknowledgement = _acknowledgement;
        return true;
    }

    private void AfterTurn(HostedCopy hosted)
    {
        if (_base is { } received && _replica?.Load?.Target != received.Copy)
            EndBase(received);
        if (!_isDismissed)
            return;
        Release();
        services.Copies.Drop(hosted);
        owner.OnDismissed();
    }
}
