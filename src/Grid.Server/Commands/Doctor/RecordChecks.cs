using System.Net;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Node.Files;
using Grid.Server.Configuration;
using Grid.Silo.Metadata.Consensus;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks of embedded clustering: seed silos and metadata voters.</summary>
internal static class RecordChecks
{
    /// <summary>Runs the checks that need only the local configuration.</summary>
    public static void Check(ServerSettings settings, Findings findings)
    {
        if (settings.Clustering.Provider != ClusteringProvider.Embedded)
            return;
        HostPort[] unknown = [.. settings.Host.Seeds.Where(static seed => HostNames.Resolve(seed.Host) is null)];
        if (settings.Host.Seeds.Count == 0 && !IPAddress.IsLoopback(settings.Address))
            findings.Warn("records.alone",
                $"{settings.Host.SeedsKey} is empty, but the silo listens on {settings.Address}. Each silo with these settings would bootstrap its own cluster.",
                $"List the seed silos (HOST:PORT of their silo ports) in {settings.Host.SeedsKey}, and use the same list on all silos.");
        else if (unknown.Length > 0)
            findings.Add(unknown.Length == settings.Host.Seeds.Count ? Severity.Error : Severity.Warning, "records.names",
                $"{settings.Host.SeedsKey} contains {string.Join(", ", unknown)}, which cannot be resolved on this machine.",
                "Correct the names, or add them to DNS before the silos start.");
        CheckFolder(settings.Grid.DataDirectory, findings);
    }

    /// <summary>Checks the voters of a running cluster, and whether the cluster can tolerate losing one.</summary>
    public static void Check(ClusterStatus status, Findings findings)
    {
        if (status.Records is not { } records)
            return;
        int all = records.Keepers.Count, voting = VoterStates.CountVoting(records);
        string missing = string.Join(", ", records.Keepers.Where(static voter => voter.State is VoterStates.Away or VoterStates.Forgot).Select(static voter => $"{voter.Address} {VoterStates.Word(voter)}"));
        if (voting < records.Majority)
            findings.Error("records.majority",
                $"{voting} of the {all} metadata voters can vote, but {records.Majority} are required. " +
                $"Shards cannot fail over and silos cannot join{(missing.Length > 0 ? $" ({missing})" : "")}.",
                RegisterWarnings.AdviceFor(records));
        else if (missing.Length > 0)
            findings.Warn("records.away", $"{voting} of the {all} metadata voters can vote ({missing}).", "Restart or replace the silo.");
        foreach (RecordKeeper failing in records.Keepers.Where(static voter => voter.State == VoterStates.Failing))
            findings.Error("records.disk", $"{failing.Address} {VoterStates.Word(failing)}: it cannot vote on the cluster metadata.",
                "Free up space or repair the disk of its Grid:DataDirectory.");
        int candidates = status.Silos.Count(static silo => silo.State != "NoData");
        if (all == 1 && candidates > 1)
            findings.Warn("records.few",
                $"Only one of {candidates} silos stores the cluster metadata ({records.Keepers[0].Address}). If it fails, shards " +
                "cannot fail over. A second voter would not help, because both would be needed for a quorum.",
                "Start a third silo so that any one silo may fail.");
        if (voting >= records.Majority && records.Keepers.Any(static voter => voter is { Durable: false, State: VoterStates.Votes }))
            findings.Note("records.memory",
                "Voters store the cluster metadata in memory. If a majority of them stop at the same time, an operator must renew the metadata.",
                "Set Grid:DataDirectory on all silos to persist the metadata.");
    }

    private static void CheckFolder(string folder, Findings findings)
    {
        if (folder.Length == 0)
            return;
        string probe = Path.Combine(folder, $"doctor-{Guid.NewGuid():n}.tmp");
        try
        {
            DiskFlush.CreateDirectory(folder);
            using FileStream file = new(probe, FileMode.CreateNew, FileAccess.Write, FileShare.None, 1, FileOptions.DeleteOnClose);
            file.WriteByte(0);
            DiskFlush.Flush(file);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or NotSupportedException or ArgumentException)
        {
            findings.Error("records.folder", $"Grid:DataDirectory is not writable: {failure.Message.TrimEnd('.')}.",
                "Grant the silo's user write permission, free up space, or choose another directory.");
        }
    }
}
