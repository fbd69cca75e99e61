using Grid.Formats.Binary;
using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Tests.Simulation;

/// <summary>The shell around a replica. It executes the replica's outputs, as the grain of a real silo does.</summary>
internal sealed partial class SimReplica : IReplicaOutput
{
    /// <summary>The delay after which an attach in flight may be followed by another one.</summary>
    private const int LateMs = 100;

    private readonly Slot _slot;
    private readonly World _world;
    private bool _gone;
    private bool _reported;
    private int _attachesInRow;
    private long _attachedAtMs;
    private Guid _coming;

    public SimReplica(Slot slot, ShardCopy copy)
    {
        _slot = slot;
        _world = slot.Silo.World;
        Options = slot.Silo.ReplicaOptions;
        Core = slot.Hosted is { } hosted
            ? StartHost(hosted)
            : new ShardReplica(copy, copy.TakeOwnership(), slot.LastAttach, Options, _world.Random, this);
    }

    /// <summary>The state machine. One that a host creates may attach before the constructor has returned.</summary>
    public ShardReplica Core
    {
        get => field ?? _slot.Hosted!.Replica!;
        private init;
    }

    public ReplicaOptions Options { get; private set; }

    /// <summary>Whether the latest attach requested uncompressed data because of corruption.</summary>
    public bool AttachedFaulted { get; private set; }

    public SimSilo Silo => _slot.Silo;

    private Instant Now => _world.Now(Silo);

    public void Follow(long epoch, long endedAttach) => Turn(() =>
    {
        _reported = true;

        // The replica reattaches, although the new term may already have answered an attach that was sent before this notification.
        if (epoch > Core.Copy.EpochSeen)
            _world.Oracles[_slot.Shard].NoteCause(Silo.Name, $"notified of epoch {epoch}");
        Core.OnNewEpoch(epoch, Now);
        Core.Follow(endedAttach, Now);
        _reported = false;
    });

    /// <summary>Changes the settings of the running replica.</summary>
    public void Reconfigure(ReplicaOptions options) => Turn(() =>
    {
        Options = options;
        _reported = true;
        LinkTraits traits = Core.Traits;
        bool would = traits.HasFlag(LinkTraits.OffersPacking) && options.Capabilities.HasFlag(ReplicaCapabilities.Lz4) && !Core.IsFaulted;
        bool wouldZstd = would && traits.HasFlag(LinkTraits.OffersZstd) && options.Capabilities.HasFlag(ReplicaCapabilities.Zstd);
        bool stays = Core.Phase == ReplicaPhase.Following && would == traits.HasFlag(LinkTraits.PackedCommands) && wouldZstd == traits.HasFlag(LinkTraits.ZstdCommands);
        long attach = Core.AttachNumber;
        Core.Reconfigure(options, Now);
        _world.Oracles[_slot.Shard].AfterChange(this, stays, attach);
        _reported = false;
    });

    public void OnPersisted() => Turn(() => Core.OnPersisted(Now));

    public void Tick()
    {
        if (_gone)
            return;
        bool isLinked = Core.Phase != ReplicaPhase.Detached;
        if (_host?.TryTick() != true)
            Turn(() => Core.Tick(Now));
        if (isLinked && Core.Phase == ReplicaPhase.Detached)
            _world.Oracles[_slot.Shard].NoteCause(Silo.Name, "it has heard nothing");
        if (_world.Plan.Broken.HasFlag(RuntimeBug.ExpiresAtReplicas))
            Core.Copy.Store.FindExpired(Now.UnixMs, 64, new Expirer());
    }

    public void OnItem(ReadOnlySpan<byte> item, bool isSnapshot)
    {
        if (_gone)
            return;
        if (_host is not null)
        {
            OnHostedItem(SimFront.HandOver(item), isSnapshot);
            return;
        }

        _world.Touch(_slot.Shard);
        bool isStrange = IsStrange(item);
        State before = Shown;
        if (isSnapshot)
            Core.OnSnapshot(item, Now);
        else
            Core.OnCommand(item, Now);
        _slot.LastAttach = Core.AttachNumber;
        if (isStrange)
            _world.Oracles[_slot.Shard].OnStrangeItem(Silo, before == Shown, $"{before} became {Shown}");
    }

    private State Shown => new(Core.Phase, Core.Copy.Log.EndOffset, Core.Copy.CommittedSeen, Core.Load?.WireBytes ?? 0, Core.AttachNumber);

    /// <summary>Returns whether an item belongs to another attach, or to a snapshot other than the one being loaded.</summary>
    private bool IsStrange(ReadOnlySpan<byte> bytes)
    {
        try
        {
            LinkItem item = LinkItem.Read(bytes, out _);
            return item.Kind is LinkItemKind.SnapshotChunk or LinkItemKind.SnapshotEnd ? Core.Load?.SnapshotId != item.A || (item.Attach != 0 && item.Attach != Core.AttachNumber) : item.Attach != Core.AttachNumber;
        }
        catch (MalformedException)
        {
            return false;
        }
    }

    /// <summary>Stops the replica because the copy has a new owner or the silo died.</summary>
    public void Vanish()
    {
        if (_gone)
            return;
        if (_host is null)
            Core.Dispose();
        else
            _host.Release();
        _gone = true;
        _world.Oracles[_slot.Shard].NoteCause(Silo.Name, "another replica works on the copy");
        if (_slot.Coming?.Name.CopyId == _coming)
            _slot.Coming = null;
    }

    public void Attach(AttachRequest request)
    {
        AttachedFaulted = Core.IsFaulted;
        if (!_reported)
        {
            _world.Oracles[_slot.Shard].OnAttaching(this, request, Now.MonotonicMs - _attachedAtMs, _attachesInRow++);
            _attachedAtMs = Now.MonotonicMs;
        }

        long sentAtMs = _world.NowMs;
        _world.CallShard(
            Silo,
            Silo.Known,
            _slot.Shard,
            timeoutUs: 400_000,
            (there, answered) => there.OnAttach(request, answer =>
            {
                if (_gone || request.Attach < Core.AttachNumber || _world.NowMs - sentAtMs > LateMs)
                    _world.Oracles[_slot.Shard].NoteCause(Silo.Name, "its attach was long in progress");
                _world.Announce(there.Silo, Silo, () =>
                {
                    answered();
                    if (answer == AttachAnswer.NotPrimary)
                        Silo.Known[_slot.Shard] = null;
                    Turn(() => Core.OnAttachAnswered(request.Attach, answer, Now));
                });
            }),
            () => Turn(() =>
            {
                _world.Oracles[_slot.Shard].NoteCause(Silo.Name, "its attach was not answered");
                Core.OnAttachAnswered(request.Attach, null, Now);
            }));
    }

    void IReplicaOutput.Acknowledge(Acknowledgement acknowledgement)
    {
        SimSilo? there = Silo.Known[_slot.Shard] ?? _world.Directory[_slot.Shard];
        if (there is null)
            return;
        _world.Announce(Silo, there, () => there.Slot(_slot.Shard).Primary?.OnAcknowledged(acknowledgement));
        if (_world.Chaos && _world.Random.Chance(_world.Plan.ItemRepeated))
            _world.Announce(Silo, there, () => there.Slot(_slot.Shard).Primary?.OnAcknowledged(acknowledgement));
    }

    bool IReplicaOutput.AreReadsWanted(Instant now) => true;

    void IReplicaOutput.Persist() => Silo.Disk?.Persist(_slot.Shard);

    ShardCopy IReplicaOutput.MakeCopy(Guid copyId)
    {
        Guid id = _world.Plan.Broken.HasFlag(RuntimeBug.KeepsNameOfEmptiedCopy) ? new Guid(_slot.Shard, 0, 0, new byte[8]) : copyId;
        _coming = id;
        return _slot.Coming = Silo.MakeCopy(_slot.Shard, id);
    }

    void IReplicaOutput.InstallCopy(ShardCopy next, ShardCopy old)
    {
        if (_slot.Coming == next)
            _slot.Coming = null;
        _slot.Copy = next;
        old.Dispose();
    }

    void IReplicaOutput.BeginDelta(long attach) => BeginDelta(attach);

    public void Dismiss()
    {
        _world.Oracles[_slot.Shard].NoteCause(Silo.Name, "dismissed");
        _world.Count("ReplicaDismissed");
        _world.Note($"{Silo.Name} shard {_slot.Shard}: dismissed");
        _gone = true;
        _slot.Replica = null;
        Silo.Disk?.Forget(_slot.Copy);
        _slot.Copy?.Dispose();
        _slot.Copy = null;
    }

    void IReplicaOutput.Report(ReplicaEvent what, string details)
    {
        if (what is ReplicaEvent.PartialResync or ReplicaEvent.LoadEnded or ReplicaEvent.DeltaEnded)
            _attachesInRow = 0;
        if (what == ReplicaEvent.LoadEnded)
            _world.Oracles[_slot.Shard].OnLoaded(Core.Copy);
        if (what == ReplicaEvent.LoadOverrun)
            _world.Oracles[_slot.Shard].OnLoadOverrun(Silo, details);
        _world.Oracles[_slot.Shard].OnDeltaEvent(this, what, details);
        _world.Oracles[_slot.Shard].NoteCause(Silo, what, details);
        _world.Count($"Replica{what}");
        _world.Note($"{Silo.Name} shard {_slot.Shard} replica: {what} {details}");
    }

    private sealed class Expirer : IExpiredSink
    {
        public bool OnExpired(Keyspace keyspace, ReadOnlySpan<byte> key, ulong version)
        {
            keyspace.Delete(key, KeyHash.Compute(key), version, expired: true);
            return true;
        }
    }

    /// <summary>The state that an item can change.</summary>
    private readonly record struct State(ReplicaPhase Phase, long LogEnd, long CommittedSeen, long WireBytes, long Attach);

    private void Turn(Action action)
    {
        if (_gone)
            return;
        _world.Touch(_slot.Shard);
        if (_host is null)
            action();
        else
            _host.Run((_, _) => action());
        _slot.LastAttach = Core.AttachNumber;
    }
}
