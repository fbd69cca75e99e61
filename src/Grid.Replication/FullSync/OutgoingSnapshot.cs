using Grid.Formats.Vcs;
using Grid.Replication.Primary;
using Grid.Storage;

namespace Grid.Replication.FullSync;

/// <summary>The state of the snapshot that a primary is sending, writing, or keeping for late replicas.</summary>
internal sealed class OutgoingSnapshot(SnapshotPlan plan)
{
    public SnapshotPlan Plan { get; } = plan;

    public long Id => Plan.SnapshotId;

    public long BaseOffset => Plan.Announcement.BaseOffset;

    public bool IsOnDisk => Plan.Transport == SyncTransport.Disk;

    /// <summary>The scan, or null once it has finished or been cancelled.</summary>
    public ShardSnapshot? Scan { get; set; } = plan.Scan;

    /// <summary>The saved snapshot, once its file is complete.</summary>
    public SavedSnapshot? Saved { get; set; }

    public long SavedAtMs { get; set; }

    /// <summary>Whether the file was found to be corrupt or unreadable. It is then sent to no other replica.</summary>
    public bool IsSuspect { get; set; }

    /// <summary>Returns whether the link's replica supports the snapshot's codec.</summary>
    public bool IsReadableBy(PrimaryLink link) =>
        !Plan.Announcement.Compressed || (link.DecodesLz4 && (Plan.Announcement.Codec != VcsCodec.Zstd || link.DecodesZstd));
}
