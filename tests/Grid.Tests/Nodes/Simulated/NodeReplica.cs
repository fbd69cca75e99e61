using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Replicas;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Tests.Simulation;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Owns a real <see cref="ReplicaHost"/> as a grain does. It also sees each item first, so that it can start a takeover there.</summary>
internal sealed class NodeReplica : IReplicaOwner, ICommandReceiver
{
    private readonly NodeCluster _cluster;
    private readonly World _world;
    private readonly SimulatedNode _node;
    private readonly int _shard;
    private readonly ReplicaHost _host;

    /// <summary>Whether the copy was taken over since the host last took it.</summary>
    private bool _isFenced;

    public NodeReplica(NodeCluster cluster, SimulatedNode node, int shard)
    {
        _cluster = cluster;
        _world = cluster.World;
        _node = node;
        _shard = shard;
        _host = node.Node.CreateReplica(shard, this, new SimTurns(_world));
    }

    private ICommandReceiver Receiver => _host;

    public void Follow(long epoch, long endedAttach)
    {
        _host.Follow(epoch, endedAttach);
        HostedCopy hosted = _node.Node.Copies.Find(_shard)!;
        if (hosted.Commands != Receiver)
            return;
        hosted.Commands = this;
        _isFenced = false;
    }

    public void Tick()
    {
        if (!_host.TryTick())
            _host.Tick();
    }

    bool ICommandReceiver.TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, out Acknowledgement? acknowledgement)
    {
        if (_node.HasTakeoverInRead && !_isFenced)
            _world.Count("ItemBehindTakeover");
        bool followsOtherShard = _node.ShardsInRead.Exists(shard => shard != _shard);
        if (followsOtherShard && _cluster.TryStartTakeover(_node, hosted))
        {
            _isFenced = true;
            _node.HasTakeoverInRead = true;
        }

        _node.ShardsInRead.Add(_shard);
        long logEnd = hosted.Copy.Log.EndOffset;
        bool isTaken = Receiver.TryTake(hosted, item, out acknowledgement);
        if (_isFenced && (isTaken || acknowledgement is not null || hosted.Copy.Log.EndOffset != logEnd))
            _world.Fail($"Invariant 22: {_node.Name} accepts an item for shard {_shard} after its copy was taken over.");
        return isTaken;
    }

    Task<bool> ICommandReceiver.TakeSnapshotItemAsync(HostedCopy hosted, PooledBuffer buffer, int start) =>
        Receiver.TakeSnapshotItemAsync(hosted, buffer, start);

    void IReplicaOwner.Attach(AttachRequest request) => _cluster.Send(() =>
    {
        AttachAnswer answer = AttachAnswer.NotPrimary;
        _cluster.PrimaryOf(_shard).Host.Run((primary, attach, now) => answer = primary.OnAttach(attach, now), request);
        _cluster.Send(() => _host.Run((replica, now) => replica.OnAttachAnswered(request.Attach, answer, now)));
    });

    void IReplicaOwner.Acknowledge(in Acknowledgement acknowledgement)
    {
        Acknowledgement sent = acknowledgement;
        _cluster.Send(() => _cluster.PrimaryOf(_shard).Host.Acknowledge(sent));
    }

    Task<byte[]> IReplicaOwner.CompareAsync(long attach, byte[] request) => throw new NotSupportedException();

    void IReplicaOwner.Report(ReplicaEvent what, string details)
    {
        _world.Count($"Replica{what}");
        if (what == ReplicaEvent.Gap)
            _world.Fail($"Invariant 23: shard {_shard} on {_node.Name}: {details}.");
    }

    void IReplicaOwner.SetIdle(bool isIdle)
    {
    }

    void IReplicaOwner.OnInternalError(Exception internalError) =>
        _world.Fail($"A step of the replica of shard {_shard} on {_node.Name} threw {internalError}");

    void IReplicaOwner.OnReleased()
    {
    }

    void IReplicaOwner.OnDismissed() => _world.Fail($"Shard {_shard} dismisses its copy on {_node.Name}, although it needs every node.");
}
