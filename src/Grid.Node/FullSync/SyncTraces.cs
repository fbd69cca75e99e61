using System.Diagnostics;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Transport.Telemetry;

namespace Grid.Node.FullSync;

/// <summary>Adds the primary's spans, the sync window and the shared snapshot, to the traces of its replicas' syncs.</summary>
/// <remarks>Used on the primary's turns only. Holds one entry per silo.</remarks>
internal sealed class SyncTraces(int shard)
{
    private readonly Dictionary<string, (ActivityContext Sync, DateTimeOffset At)> _attached = [];

    /// <summary>Records the trace context of an attaching replica.</summary>
    public void OnAttach(string silo, string? traceParent)
    {
        if (ActivityContext.TryParse(traceParent, null, isRemote: true, out ActivityContext sync))
            _attached[silo] = (sync, DateTimeOffset.UtcNow);
        else
            _attached.Remove(silo);
    }

    /// <summary>
    /// Writes each member's window span, and starts the snapshot span in the first member's trace with links to the others.
    /// </summary>
    /// <returns>The snapshot span, or null if no member's sync is traced.</returns>
    public Activity? OnSnapshot(SnapshotPlan plan)
    {
        if (_attached.Count == 0)
            return null;
        List<ActivityContext> syncs = [];
        foreach (SnapshotMember member in plan.Members)
        {
            if (!_attached.Remove(member.Silo, out (ActivityContext Sync, DateTimeOffset At) attached))
                continue;
            syncs.Add(attached.Sync);
            GridSpans.Write("grid.sync.window", ActivityKind.Server, attached.Sync, attached.At, new(GridAttributes.Shard, shard), new(GridAttributes.Silo, GridAttributes.EndpointOf(member.Silo)));
        }

        if (syncs.Count == 0)
            return null;
        return GridSpans.Start("grid.sync.snapshot", ActivityKind.Server, syncs[0], links: syncs.Skip(1).Select(static sync => new ActivityLink(sync)), tags:
        [
            new(GridAttributes.Shard, shard),
            new(GridAttributes.Snapshot, plan.SnapshotId.ToString("x", System.Globalization.CultureInfo.InvariantCulture)),
            new(GridAttributes.Codec, plan.Announcement.CodecName),
            new(GridAttributes.CodecReason, ReplicationInstruments.NameOf(plan.Reason)),
            new("grid.sync.members", plan.Members.Count),
        ]);
    }
}
