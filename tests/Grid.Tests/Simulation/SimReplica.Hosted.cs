using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Replicas;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Replication.Time;

namespace Grid.Tests.Simulation;

/// <content>
/// In a run with <see cref="SimPlan.HasPairs"/>, owns a real <see cref="ReplicaHost"/> as a grain does. It sees each item before the host,
/// so that a takeover can happen there.
/// </content>
internal sealed partial class SimReplica : IReplicaOwner, ICommandReceiver
{
    private const int MaxFrameWaitUs = 100_000;

    private ReplicaHost? _host;
    private Action? _takeover;

    public bool OwnsCopy => Core.Copy.IsOwnedBy(Core.OwnerToken);

    /// <summary>Runs a takeover between two items of a frame, as another thread can, if such a frame arrives soon.</summary>
    public void TakeOverInFrame(Action takeover)
    {
        _takeover = takeover;
        _world.After(MaxFrameWaitUs, Silo, RunTakeover);
    }

    bool ICommandReceiver.TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, Instant receivedAt, out Acknowledgement? acknowledgement)
    {
        if (Silo.Pairs!.HasTakeoverInRead && OwnsCopy)
            _world.Count("ItemAfterTakeover");
        bool isFirst = Silo.Pairs.ItemsInRead++ == 0;
        if (_takeover is not null && !Silo.Pairs.HasTakeoverInRead && (!isFirst || _world.Random.Chance(0.3)))
        {
            _world.Count("TakeoverInFrame");
            Silo.Pairs.HasTakeoverInRead = true;
            RunTakeover();
        }

        bool isFenced = !OwnsCopy;
        long logEnd = hosted.Copy.Log.EndOffset;
        bool isTaken = ((ICommandReceiver)_host!).TryTake(hosted, item, receivedAt, out acknowledgement);
        if (isFenced && (isTaken || acknowledgement is not null || hosted.Copy.Log.EndOffset != logEnd))
            _world.Fail($"Invariant 22: {Silo.Name} accepts an item for shard {_slot.Shard} after its copy was taken over.");
        return isTaken;
    }

    void IReplicaOwner.Acknowledge(in Acknowledgement acknowledgement) => ((IReplicaOutput)this).Acknowledge(acknowledgement);

    Task<byte[]> IReplicaOwner.CompareAsync(long attach, byte[] request) => throw new NotSupportedException();

    void IReplicaOwner.Report(ReplicaEvent what, string details)
    {
        if (what == ReplicaEvent.Gap)
            _world.Fail($"Invariant 23: shard {_slot.Shard} on {Silo.Name}: {details}.");
        ((IReplicaOutput)this).Report(what, details);
    }

    void IReplicaOwner.SetIdle(bool isIdle) => _world.Touch(_slot.Shard);

    void IReplicaOwner.OnInternalError(Exception internalError) =>
        _world.Fail($"A step of the replica of shard {_slot.Shard} on {Silo.Name} threw {internalError}");

    void IReplicaOwner.OnReleased()
    {
    }

    void IReplicaOwner.OnDismissed() => Dismiss();

    private ShardReplica StartHost(HostedCopy hosted)
    {
        _host = Silo.Front.Node.CreateReplica(_slot.Shard, this, new SimTurns(Silo));
        if (hosted.Copy.State == CopyState.Complete)
            _host.Resume();
        else
            _host.Follow(epoch: 0, endedAttach: 0);
        hosted.Commands = this;
        return hosted.Replica!;
    }

    private void OnHostedItem(PooledBuffer item, bool isSnapshot)
    {
        if (isSnapshot)
            _ = _host!.QueueSnapshotItem(item);
        else
            Turn(() => Core.OnCommand(item.Span, Now));
    }

    private void RunTakeover()
    {
        Action? takeover = _takeover;
        _takeover = null;
        takeover?.Invoke();
    }
}
