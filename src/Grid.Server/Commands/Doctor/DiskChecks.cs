using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks that the silos can persist their data and have enough disk space.</summary>
internal static class DiskChecks
{
    /// <summary>
    /// The required free space relative to the data size. A new checkpoint is written alongside the old one while the journal grows.
    /// </summary>
    private const double FreeSpaceRatio = 1;

    public static void Check(ClusterStatus status, Findings findings)
    {
        SiloStatus[] kept = [.. status.Silos.Where(static silo => silo.Disk is not null)];
        SiloStatus[] without = [.. status.Silos.Where(static silo => silo is { State: "Active", Disk: null })];
        if (kept.Length > 0 && without.Length > 0)
            findings.Warn("disk.some",
                $"{Names(without)} {(without.Length == 1 ? "does" : "do")} not persist data, unlike the other silos. " +
                "Writes that require persistence are rejected for shards with a copy there.",
                "Set Grid:DataDirectory on all silos or on none.");
        foreach (SiloStatus silo in kept)
            Check(silo, silo.Disk!, findings);
    }

    private static void Check(SiloStatus silo, DiskStatus disk, Findings findings)
    {
        if (disk.Trouble is { } failureReason)
            findings.Error("disk.fails",
                $"{silo.Name} cannot write to {disk.Folder}: {failureReason.TrimEnd('.')}. Until it can, its data is only in memory.",
                "Free up space, repair the disk or put the directory back; the silo then recovers automatically. A restart loses the data " +
                "that is not on disk. If the directory is gone for good, run 'grid backup' and then restart the silo.");
        else if (disk.CopiesMissing > 0)
            findings.Note("disk.missing",
                $"{disk.CopiesMissing} of {silo.Name}'s copies are not on its disk yet.", "Wait; the copies are written one at a time.");
        if (disk.FreeBytes is { } free && free < FreeSpaceRatio * silo.DataBytes)
            findings.Warn("disk.room", $"{silo.Name} has {Amounts.Bytes(free)} of free disk space for {Amounts.Bytes(silo.DataBytes)} of data.",
                "Use a disk of at least twice the silo's memory limit.");
    }

    private static string Names(SiloStatus[] silos) => string.Join(", ", silos.Take(8).Select(static silo => silo.Name)) + (silos.Length > 8 ? " ..." : "");
}
