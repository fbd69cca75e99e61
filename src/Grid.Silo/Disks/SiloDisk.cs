using Grid.Client.Contracts.Operator;
using Grid.Node.Disks;
using Grid.Silo.Events;

namespace Grid.Silo.Disks;

/// <summary>Places the node's disk in the silo's data directory, and reports its state to operators.</summary>
internal static class SiloDisk
{
    public static CopyDisk Create(ILocalSiloDetails silo, GridSettings settings, FailureReporter failures, TimeProvider time) =>
        new(settings.Current.FolderOf(silo.SiloAddress.Endpoint, "copies"), settings, new DiskEvents(failures), time);

    /// <summary>Returns the status for operators, or null if data is kept in memory only.</summary>
    public static DiskStatus? ToStatus(this CopyDisk disk) => disk.Folder is null ? null : new DiskStatus
    {
        Folder = disk.Folder,
        UsedBytes = disk.UsedBytes,
        FreeBytes = disk.FreeBytes,
        LagMs = (long)disk.Lag.TotalMilliseconds,
        CopiesMissing = disk.CopiesMissing,
        Trouble = disk.Trouble,
    };

    private sealed class DiskEvents(FailureReporter failures) : IDiskEvents
    {
        private const string Subject = "disk";

        public void OnFailed(string reason) => failures.Failed(
            Subject,
            EventSeverity.Error,
            shard: null,
            $"the silo cannot write its data to disk and keeps it in memory only until the disk recovers: {reason}");

        public void OnWritten() => failures.Works(Subject, shard: null, "the silo is writing its data to disk again");
    }
}
