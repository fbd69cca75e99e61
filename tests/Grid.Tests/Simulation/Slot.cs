using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Takeover;
using Grid.Replication.Time;

namespace Grid.Tests.Simulation;

/// <summary>A silo's slot for one shard: the copy and its current owner.</summary>
internal sealed class Slot(SimSilo silo, int shard)
{
    private bool _activating;
    private int _ticks;

    public SimSilo Silo { get; } = silo;

    public int Shard { get; } = shard;

    /// <summary>The copy's place in the silo's real node, or null unless the plan has pairs.</summary>
    public HostedCopy? Hosted { get; private set; }

    public ShardCopy? Copy
    {
        get => Hosted?.Copy ?? field;
        set
        {
            field = value;
            if (Silo.Pairs is not null)
                Host(value);
            Silo.Control?.OnSlotChanged(this);
        }
    }

    /// <summary>A copy that is being loaded, or that was created for a term that is not recorded yet.</summary>
    public ShardCopy? Coming { get; set; }

    public long LastAttach { get; set; }

    public SimPrimary? Primary
    {
        get;
        set
        {
            field = value;
            Silo.Control?.OnSlotChanged(this);
        }
    }

    public SimReplica? Replica { get; set; }

    /// <summary>The last term on this copy that was handed over.</summary>
    public SurrenderedReign? Surrendered { get; set; }

    /// <summary>Activations that were lost from the directory and have not detected it yet.</summary>
    public List<SimPrimary> Ghosts { get; } = [];

    /// <summary>Replica grains that still receive items although their copy has another owner.</summary>
    public List<SimReplica> GhostReplicas { get; } = [];

    public void Activate()
    {
        if (_activating || Primary is not null)
            return;
        _activating = true;
        new Takeover(this, () => _activating = false).Begin();
    }

    /// <summary>Handles the primary's request for a replica on this silo.</summary>
    public void Follow(long epoch, long endedAttach)
    {
        Silo.World.Touch(Shard);
        if (Primary is not null && !Silo.World.Plan.Broken.HasFlag(RuntimeBug.HidesHigherEpoch))
            Copy?.Observe(epoch, 0);

        // An activation that only polls delays no replica. The other runs keep that as one more way to lose the request.
        bool isTakingOver = _activating && (Silo.Control is null || Replica is null);
        if (Primary is not null || isTakingOver)
            return;
        if (Replica is null)
        {
            Guid id = Silo.World.Plan.Broken.HasFlag(RuntimeBug.KeepsNameOfEmptiedCopy) ? new Guid(Shard, 0, 0, new byte[8]) : Silo.World.Random.NextGuid();
            Copy ??= Silo.MakeCopy(Shard, id);
            StartReplica();
        }

        Replica!.Follow(epoch, endedAttach);
    }

    /// <summary>
    /// Removes the primary's activation from the directory. Calls go to a new activation while the old one keeps running.
    /// </summary>
    public void Orphan()
    {
        if (Primary is not { } lost)
            return;
        Primary = null;
        Ghosts.Add(lost);
        Silo.World.NoteCause(Silo, "an activation is lost");
        Silo.World.After(Silo.World.Random.Between(50, 1500) * 1000L, Silo, () =>
        {
            if (Ghosts.Remove(lost))
                lost.Dispose();
        });
    }

    /// <summary>Detaches the replica from a copy that has a new owner. Its grain may keep receiving items for a while.</summary>
    public void Retire()
    {
        if (Replica is not { } old)
            return;
        Replica = null;
        GhostReplicas.Add(old);
        Silo.World.After(Silo.World.Random.Below(300) * 1000L, Silo, () =>
        {
            if (GhostReplicas.Remove(old))
                old.Vanish();
        });
    }

    /// <summary>Signals that more of the copy is on disk, or that its disk has failed.</summary>
    public void OnPersisted()
    {
        Primary?.OnPersisted();
        foreach (SimPrimary ghost in Ghosts.ToArray())
            ghost.OnPersisted();
        Replica?.OnPersisted();
    }

    public void Tick()
    {
        bool isForResting = !Silo.World.Plan.CopiesRest || ++_ticks % (Ticks.RestMs / Ticks.EveryMs) == 0;
        if (isForResting || Primary is not { Core.Rests: true })
            Primary?.Tick();
        else
            Silo.World.Count("Rested");
        if (isForResting || Replica is not { Core.Rests: true })
            Replica?.Tick();
        foreach (SimPrimary ghost in Ghosts.ToArray())
            ghost.Tick();
        foreach (SimReplica ghost in GhostReplicas)
            ghost.Tick();
    }

    /// <summary>Delivers a stream item to the replicas in this slot.</summary>
    public void OnItem(ReadOnlySpan<byte> item, bool isSnapshot)
    {
        Replica?.OnItem(item, isSnapshot);
        foreach (SimReplica ghost in GhostReplicas)
            ghost.OnItem(item, isSnapshot);
    }

    public void StartReplica()
    {
        if (Copy is not null)
            Replica = new SimReplica(this, Copy);
    }

    /// <summary>Discards all state when the process ends.</summary>
    public void Drop()
    {
        Primary?.Dispose();
        Replica?.Vanish();
        Ghosts.ForEach(ghost => ghost.Dispose());
        GhostReplicas.ForEach(ghost => ghost.Vanish());
        Ghosts.Clear();
        GhostReplicas.Clear();
        Primary = null;
        Replica = null;
        Copy?.Dispose();
        Copy = null;
        Coming = null;
    }

    private void Host(ShardCopy? copy)
    {
        CopyHost copies = Silo.Front.Node.Copies;
        if (Hosted is not null)
            copies.Drop(Hosted);
        Hosted = copy is null ? null : copies.Restore(copy);
    }
}
