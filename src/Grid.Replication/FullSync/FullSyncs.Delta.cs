using Grid.Formats.Mutations;
using Grid.Formats.Vcs;
using Grid.Replication.Comparison;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Storage.Snapshots;

namespace Grid.Replication.FullSync;

/// <content>The current delta sync. It takes the place of a snapshot, and serves one replica, which asks for the differences.</content>
internal sealed partial class FullSyncs
{
    private (PrimaryLink Link, OutgoingDelta Sync)? _delta;

    /// <summary>Returns the delta sync that a link is receiving, or null if there is none.</summary>
    public OutgoingDelta? DeltaOf(PrimaryLink link) => _delta?.Link == link ? _delta.Value.Sync : null;

    private void BeginDelta(PrimaryLink link, Instant now)
    {
        (CodecReason reason, VcsCodec codec, string why) = Cohort.DecideCodec([link], Options);
        LogPosition at = copy.Position;
        LogPosition shared = copy.PositionAt(link.SharedOffset);
        bool isCompressed = reason == CodecReason.EveryMemberDecodes;
        SyncAnnouncement announcement =
            new(entropy.NextId(), at.Offset, isCompressed, copy.Lineage, [.. copy.History.Starts]) { Codec = codec, IsDelta = true };
        DeltaSource source = new(
            new RandomAccessSnapshot(copy.Store, at.Version),
            copy.Sessions.Freeze().Pack,
            shared.Version,
            new EntryHasher((ulong)announcement.SnapshotId),
            Options.Delta ?? DeltaOptions.Default);
        _delta = (link, new OutgoingDelta(link.Attach, at.Epoch, announcement, source));
        BeginSync(link, announcement, isOnDisk: false, now);
        LastWindow = new WindowDecision(reason, [link.Silo], Cohort.WithoutLz4([link]), [], $"differences from {shared} to {at}; {why}")
        {
            CodecName = announcement.CodecName,
            IsDelta = true,
        };
        output.Report(PrimaryEvent.DeltaBegan, link.Silo, LastWindow.Text);
        primary.Announce(link, announcement, now);
    }

    private void EndDelta()
    {
        _delta?.Sync.Source.Snapshot.Dispose();
        _delta = null;
    }

    /// <summary>Ends a delta sync whose replica is online, or that retains too much memory for overwritten entries.</summary>
    private void EndDeltaWhenDue(Instant now)
    {
        if (_delta is not var (link, sync))
            return;
        if (link.Phase == LinkPhase.Online)
        {
            EndDelta();
            ReleasePlaceWhenIdle();
        }
        else if (IsTooLarge(sync.Source.Snapshot.KeptBytes))
        {
            primary.End(link, LinkEndReason.SnapshotLost, "its snapshot was aborted", now);
        }
    }
}
