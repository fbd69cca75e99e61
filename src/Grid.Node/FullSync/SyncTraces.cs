using System.Diagnostics;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Transport.Telemetry;

namespace Grid.Node.FullSync;

/// <summary>Adds the primary's spans to the traces of its replicas' syncs: the sync window, both streams and the handoff.</summary>
/// <remarks>Used on the primary's turns only. Holds one entry per silo.</remarks>
internal sealed class SyncTraces(int shard)
{
    private readonly Dictionary<string, (ActivityContext Sync, DateTimeOffset At)> _attached = [];
    private readonly Dictionary<string, Member> _members = [];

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
            _members[member.Silo] = new Member(attached.Sync, DateTimeOffset.UtcNow);
            GridSpans.Write("grid.sync.window", ActivityKind.Server, attached.Sync, attached.At, TagsOf(member.Silo));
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

    /// <summary>Writes the span of a member's command stream, which ends where its handoff starts.</summary>
    public void OnHandoffBegan(string silo, long mutations)
    {
        if (!_members.TryGetValue(silo, out Member member))
            return;
        KeyValuePair<string, object?>[] tags = [.. TagsOf(silo), new("grid.sync.mutations", mutations)];
        GridSpans.Write("grid.sync.commands", ActivityKind.Server, member.Sync, member.StepBegan, tags);
        _members[silo] = member with { StepBegan = DateTimeOffset.UtcNow };
    }

    /// <summary>Writes the span of a member's handoff.</summary>
    public void OnHandedOff(string silo)
    {
        if (_members.Remove(silo, out Member member))
            GridSpans.Write("grid.sync.handoff", ActivityKind.Server, member.Sync, member.StepBegan, TagsOf(silo));
    }

    /// <summary>Forgets a member whose link has ended.</summary>
    public void OnLeft(string silo) => _members.Remove(silo);

    private KeyValuePair<string, object?>[] TagsOf(string silo) =>
        [new(GridAttributes.Shard, shard), new(GridAttributes.Silo, GridAttributes.EndpointOf(silo))];

    private readonly record struct Member(ActivityContext Sync, DateTimeOffset StepBegan);
}
