using Grid.Replication.Layout;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Tests.Simulation.Placement;

/// <summary>A shard of a <see cref="PlacementModel"/>, with the product's replica targets and in-sync set. A sync takes a tick.</summary>
internal sealed class ModelShard(int number, PlacementModel model, SimRandom random)
{
    public const long Bytes = 100;

    /// <summary>The primary's time stands still, so that a reachable replica never times out.</summary>
    private static readonly Instant Now = new(1_000_000, 1_000_000);

    private readonly LinkTable _links = new();
    private readonly Dictionary<string, CopyName> _copies = [];

    /// <summary>The unreachable silos that will offer their copies again.</summary>
    private readonly SortedSet<string> _detached = new(StringComparer.Ordinal);
    private ShardRecord _record = ShardRecord.Fresh(number, Guid.Empty, Guid.Empty);
    private ReplicaTargets _targets = null!;
    private InSyncSet _set = null!;

    public int Number => number;

    /// <summary>The silo of the serving primary, or null.</summary>
    public string? Primary { get; private set; }

    /// <summary>The in-sync set of the record. It is empty until the shard is created.</summary>
    public string[] InSync { get; private set; } = [];

    /// <summary>The silos of the primary and of the linked replicas.</summary>
    public string[] Holders { get; private set; } = [];

    public bool IsSyncing(string silo) => _links.TryFind(silo, out PrimaryLink? link) && link.Phase == LinkPhase.Syncing;

    public ShardPresent ToPresent() => Primary is null
        ? new ShardPresent(number, "", [], [], null, 0)
        : new ShardPresent(number, Primary, InSync, Holders[1..], _targets.Named, Bytes) { Size = new CopySize(Bytes, Bytes) };

    /// <summary>Begins the shard with one empty copy.</summary>
    public void Create(string silo)
    {
        _links.Clear();
        _detached.Clear();
        BeginTerm(silo, [silo]);
    }

    /// <summary>Ends the primary or the link on a silo. The record changes with the next step.</summary>
    public void Detach(string silo, bool keepsCopy)
    {
        if (keepsCopy && Holders.Contains(silo))
            _detached.Add(silo);
        else if (!keepsCopy)
            _detached.Remove(silo);
        _links.Remove(silo);
        Primary = Primary == silo ? null : Primary;
        Refresh();
    }

    /// <summary>Takes a silo's copy out of the shard at once, as after a long absence. Another in-sync copy must be reachable.</summary>
    public void Replace(string silo)
    {
        Detach(silo, keepsCopy: false);
        string[] others = [.. InSync.Where(other => other != silo)];
        BeginTerm(Primary ?? others.First(model.IsReachable), others);
    }

    /// <summary>Applies a step of the rebalancer.</summary>
    public void Take(ShardStep step)
    {
        if (step.Want is { } wanted)
            _targets.Name(wanted);
        if (step.HandOverTo is not { } receiver || !InSync.Contains(receiver))
            return;
        Link(Primary!, LinkPhase.Online);
        BeginTerm(receiver, InSync);
    }

    /// <summary>Fails over, completes the syncs, updates the in-sync set and starts replicas.</summary>
    /// <returns>Whether anything has changed.</returns>
    public bool Step(HashSet<string> active, bool awaitsSilos)
    {
        ShardRecord before = _record;
        string[] holders = Holders;
        if (Primary is null && InSync.Where(active.Contains).ToArray() is { Length: > 0 } heirs)
            BeginTerm(random.Pick(heirs), InSync);
        if (Primary is null)
            return false;
        _targets.Standings = model.Standings;
        _set.OnSilosChanged(active);
        bool hasSynced = _links.Any(static link => link.Phase == LinkPhase.Syncing);
        long lease = _set.AskLease(Now);
        foreach (PrimaryLink link in _links)
        {
            link.Phase = LinkPhase.Online;
            _set.Grant(link.Copy, lease);
        }

        foreach (string silo in _detached.Where(active.Contains).ToArray())
            Link(silo, LinkPhase.Syncing);
        if (_set.Propose(mustHave: 0, hasWrites: true, random, Now) is { } next)
            _set.Know(_record = next, proposed: null);
        foreach (PrimaryLink link in _links.Where(link => link.Phase == LinkPhase.Online && _set.IsSurplus(link.Copy)).ToArray())
            _links.Remove(link.Silo);
        StartReplicas(active, awaitsSilos ? model.MinInSync : model.Replicas);
        Refresh();
        return hasSynced || !ReferenceEquals(before, _record) || !holders.SequenceEqual(Holders);
    }

    private CopyName CopyOn(string silo) =>
        _copies.TryGetValue(silo, out CopyName copy) ? copy : _copies[silo] = new CopyName(silo, random.NextGuid());

    private void StartReplicas(HashSet<string> active, int replicas)
    {
        string[] started = _targets.FindUnlinked(active, _record, replicas);
        foreach (string silo in started)
            Link(silo, LinkPhase.Syncing);
        Refresh();
        foreach (string silo in started.Where(silo => !_targets.IsNamed(silo) && !InSync.Contains(silo)))
            PlacementChecks.CheckReplacement(model, this, silo);
    }

    private void Link(string silo, LinkPhase phase)
    {
        AttachRequest request = new()
        {
            Shard = number,
            Copy = CopyOn(silo),
            NextCopyId = Guid.Empty,
            Attach = 1,
            Capabilities = ReplicaCapabilities.None,
            Complete = false,
            LogEnd = 0,
            Applied = 0,
            History = [],
            Lineage = Guid.Empty,
            EpochSeen = 0,
        };
        _detached.Remove(silo);
        _links.Add(new PrimaryLink(request, Now.MonotonicMs) { Phase = phase, Acknowledged = 0 });
        model[silo].Spares.Remove(number);
    }

    private void BeginTerm(string primary, string[] inSync)
    {
        _links.Remove(primary);
        _detached.Remove(primary);
        _record = _record.WithPrimary(CopyOn(primary), _record.Epoch + 1, inSync.Select(CopyOn), Guid.Empty);
        _targets = new ReplicaTargets(number, primary, _links);
        _set = new InSyncSet(_record, _links, _targets) { Options = model.Options };
        _set.OnMajorityAnswered(Now.MonotonicMs, Now);
        Primary = primary;
        Refresh();
    }

    private void Refresh()
    {
        InSync = [.. _record.InSync.Select(static copy => copy.Silo)];
        Holders = [.. Primary is null ? [] : (string[])[Primary], .. _links.Select(static link => link.Silo)];
    }
}
