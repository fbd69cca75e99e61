using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Backups;

/// <summary>Prints the result of a backup.</summary>
internal static class BackupOutput
{
    public static void Announce(BackupReport report, string path, TimeSpan took, bool json)
    {
        BackupManifest made = report.Manifest;
        int unchanged = report.Starts.Count(static start => start.Content == BackupContent.Unchanged);
        int changes = report.Starts.Count(static start => start.Content == BackupContent.Mutations);
        int whole = report.Starts.Count - unchanged - changes;
        int primaries = report.Starts.Count(static start => start.IsPrimary);
        foreach (BackupManifest larger in report.Protected)
            Terminal.Note(BackupPlan.ShrinkWarning(larger, made));
        if (report.BeyondBacklog > 0)
            Terminal.Note(
                $"{report.BeyondBacklog} shards were saved in full, because their backlogs no longer reach the previous backup. Allow " +
                $"{Amounts.Bytes(made.Bytes())} for each retained backup and one more, or use --continuous, which stores only the changes.");
        if (json)
        {
            Terminal.WriteJson(new
            {
                Directory = path,
                made.Number,
                Entries = made.Entries(),
                Bytes = made.Bytes(),
                report.BytesWritten,
                Shards = made.Shards.Count,
                Unchanged = unchanged,
                Changes = changes,
                Whole = whole,
                FromReplicas = made.Shards.Count - primaries,
                FromPrimaries = primaries,
                report.Kept,
                Protected = report.Protected.Select(static one => one.Number),
                report.Problems,
                HasDefinitions = made.Keyspaces is not null,
                Seconds = Math.Round(took.TotalSeconds, 3),
            });
            return;
        }

        Console.WriteLine(
            $"Backup {made.Number} of cluster '{made.Cluster}' is complete: {Amounts.Count(made.Entries())} entries in " +
            $"{Amounts.Bytes(made.Bytes())} ({Amounts.Bytes(report.BytesWritten)} new), took {Amounts.Seconds(took)}.");
        Console.WriteLine(
            $"{made.Shards.Count} shards: {whole} full, {changes} incremental, {unchanged} unchanged; " +
            $"{made.Shards.Count - primaries} read from replicas, {primaries} from primaries.");
        if (report.Kept.Count > 1)
            Console.WriteLine($"Earlier backups for 'grid restore --backup': {string.Join(", ", report.Kept.Skip(1))}.");
        foreach (string problem in report.Problems)
            Terminal.Note($"warning: {problem}. Earlier backups that need this file cannot be restored; the new backup is not affected.");
    }
}
