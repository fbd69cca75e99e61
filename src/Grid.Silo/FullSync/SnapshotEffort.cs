using Grid.Formats.Lz4;
using Grid.Replication.Primary;

namespace Grid.Silo.FullSync;

/// <summary>Applies <see cref="GridOptions.CompressionEffort"/> to a snapshot.</summary>
internal static class SnapshotEffort
{
    /// <summary>Returns the effort for the next chunk.</summary>
    /// <param name="options">The silo's settings.</param>
    /// <param name="transport">The snapshot's transport.</param>
    /// <param name="cohort">The snapshot's receivers.</param>
    /// <param name="isStoringFaster">See <see cref="LinkSpeeds.IsStoringFaster"/>.</param>
    public static Lz4Effort Choose(
        GridOptions options, SyncTransport transport, IReadOnlyList<SnapshotMember> cohort, Func<string, bool> isStoringFaster)
    {
        if (options.CompressionEffort == CompressionEffort.Full)
            return Lz4Effort.Full;

        // In a cluster with data directories, the replica writes the received frame to its disk as a checkpoint.
        bool reachesDisk = transport == SyncTransport.Disk || options.DataDirectory.Length > 0;
        if (reachesDisk || options.SyncBytesPerSecondMax > 0)
            return Lz4Effort.Normal;

        // A larger cohort pays for compression once, but for the additional bytes with each member.
        return cohort is [var only] && isStoringFaster(only.Silo) ? Lz4Effort.None : Lz4Effort.Normal;
    }
}
