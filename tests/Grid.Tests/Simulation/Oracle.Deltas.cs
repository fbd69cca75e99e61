using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation;

/// <content>Checks delta syncs. A fallback would hide a wrong comparison, so a digest may fail only after an injected fault.</content>
internal sealed partial class Oracle
{
    private readonly HashSet<(string Silo, long Attach)> _corruptedDeltas = [];

    public void OnDeltaCorrupted(SimSilo silo, long attach) => _corruptedDeltas.Add((silo.Name, attach));

    public void OnDeltaEvent(SimReplica replica, ReplicaEvent what, string details)
    {
        string silo = replica.Silo.Name;
        if (what == ReplicaEvent.DeltaEnded)
            CheckContents(replica.Core.Copy);
        if (what is ReplicaEvent.DeltaDeclined or ReplicaEvent.DeltaFailed)
            NoteCause(silo, details);
        if (what == ReplicaEvent.DeltaDropped && replica.Core.Copy.State == Grid.Replication.Copies.CopyState.Loading)
            world.Count("DeltaDroppedWhilePatching");
        Require(
            what != ReplicaEvent.DeltaFailed || _corruptedDeltas.Contains((silo, replica.Core.AttachNumber)),
            $"delta: the sync of {silo} failed without a fault: {details}");
    }

    private void OnDeltaBegan(SimPrimary primary, string silo)
    {
        PrimaryLink link = primary.Core.Links.First(link => link.Silo == silo);
        Require(link.Request.AcceptsDelta, $"delta: {silo} gets a delta sync that it did not ask for");
        Require(link.Request.Lineage == primary.Core.Record.Lineage, $"delta: {silo} gets a delta sync for a copy of another lineage");
        Require(!primary.Silo.Places.IsWaiting(primary), $"12: a delta sync is begun without a sync slot");
        CheckNotNamed(primary, new SnapshotMember(silo, link.Attach, link.DualChannel));
        OnFullSync(primary, silo);
        world.Count(link.SharedOffset < link.Request.Applied ? "DeltaOfRolledBackCopy" : "DeltaOfOutdatedCopy");
        if (link.Request.LogEnd > link.Request.Applied)
            world.Count("DeltaOfCopyWithTail");
    }

    /// <summary>Checks that the primary holds a snapshot for a delta sync only while it needs one.</summary>
    private void CheckDeltaSnapshots(SimPrimary primary)
    {
        int needed = (primary.Job is null ? 0 : 1) + primary.Core.Links.Count(static link => link is { Phase: LinkPhase.Syncing, GetsDelta: true });
        Require(
            !world.Plan.Delta || primary.Copy.Store.ActiveSnapshots <= needed + primary.Silo.Slot(shard).Ghosts.Count,
            $"12: {primary.Silo.Name} has {primary.Copy.Store.ActiveSnapshots} snapshots for {needed} syncs");
    }
}
