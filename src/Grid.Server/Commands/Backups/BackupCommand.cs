using System.CommandLine;
using System.Diagnostics;
using Grid.Client.Contracts.Operator;
using Grid.Client.Cuts;
using Grid.Node.Disks;
using Grid.Server.Clusters;
using Grid.Server.Commands.Transfer;
using Grid.Server.Terminals;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Commands.Backups;

/// <summary><c>grid backup</c>: writes an incremental backup to a directory.</summary>
internal static class BackupCommand
{
    private const int KeepMax = 10_000;

    public static Command Create()
    {
        Argument<string> folder = new("DIRECTORY")
        {
            Description = "The directory for this cluster's backups. Created if it does not exist.",
        };
        Option<int> keep = new("--keep")
        {
            Description = "The number of backups to retain, including this one. Older backups are deleted.",
            HelpName = "NUMBER",
            DefaultValueFactory = _ => 3,
        };
        Option<bool> acceptShrink = new("--accept-shrink")
        {
            Description = "Let --keep delete backups from before the cluster lost more than half of its entries. " +
                "By default, they are retained.",
        };
        Option<Packing> compression = new("--compression")
        {
            Description = "The compression of new files. With none, each shard's checkpoint is a plain RDB file.",
            HelpName = "none|lz4|zstd",
            DefaultValueFactory = _ => Packing.Lz4,
        };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Option<bool> allowIncomplete = CaptureGuard.CreateOption();
        CutOption perShard = new();
        ConnectOptions connect = new();
        Command backup = new("backup",
            "Back up all data to a directory, reading from in-sync replicas where possible. Backups after the first are incremental. " +
            "Every transaction is included completely or not at all. Use 'grid restore' to restore.")
        { folder, keep, acceptShrink, compression, perShard, allowIncomplete, json };
        connect.AddTo(backup);
        keep.Validators.Add(result =>
        {
            if (result.Tokens.Count > 0 && result.GetValue(keep) is not (>= 1 and <= KeepMax))
                result.AddError($"--keep must be between 1 and {KeepMax}.");
        });
        backup.SetAction(async (parsed, cancellation) =>
        {
            string path = GivenPath.Full(parsed.GetValue(folder)!, "DIRECTORY");
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
            ICutSource? cutSource = perShard.SourceOf(parsed, cluster.Operator, status);
            CaptureGuard guard = new(
                () => CaptureGuard.ReadStateAsync(cluster, cutSource is not null, cancellation), [], parsed.GetValue(allowIncomplete));
            await guard.BeginAsync();
            using FileFolder files = Open(path);
            IGrainFactory grains = cluster.Services.GetRequiredService<IGrainFactory>();
            IClusterManifestProvider manifests = cluster.Services.GetRequiredService<IClusterManifestProvider>();
            ClusterSource source = new(cluster.Operator, grains, manifests, status) { Cut = cutSource };
            BackupSettings settings = new()
            {
                Cluster = cluster.Plan.ClusterId,
                Keyspaces = await KeyspaceDefinition.TryReadAllAsync(cluster.Grid, cluster.Operator, status, cancellation),
                Keep = parsed.GetValue(keep),
                AcceptShrink = parsed.GetValue(acceptShrink),
                Codec = parsed.GetValue(compression).ToCodec(),
                ConfirmAsync = guard.ConfirmAsync,
            };
            BackupRun run = new(new BackupDirectory(files), source, settings, TimeProvider.System);
            long began = Stopwatch.GetTimestamp();
            BackupReport report = await RunAsync(run, path, status.Shards.Count, cancellation);
            Announce(report, files.Path, Stopwatch.GetElapsedTime(began), parsed.GetValue(json));
            return ExitCode.Done;
        });
        return backup;
    }

    private static FileFolder Open(string path)
    {
        if (File.Exists(path))
            throw new CommandException(ExitCode.Usage, $"{path} is a file; expected a directory.");
        bool isThere = Directory.Exists(path);
        try
        {
            return FileFolder.Open(path);
        }
        catch (IOException failure)
        {
            string hint = isThere ? " If another backup or restore is using the directory, try again after it finishes." : "";
            throw new CommandException(ExitCode.Failed, $"{path} cannot be written: {failure.Message.TrimEnd('.')}.{hint}", failure);
        }
    }

    private static async Task<BackupReport> RunAsync(BackupRun run, string path, int shards, CancellationToken cancellation)
    {
        const string Before = "Earlier backups are unchanged.";
        try
        {
            return await Terminal.ProgressAsync($"backup {path}", shards, bytes: false, progress => run.RunAsync(progress, cancellation));
        }
        catch (BackupException unusable)
        {
            throw new CommandException(ExitCode.Failed, $"{path} cannot be used: {unusable.Message}. {Before}", unusable);
        }
        catch (CutException failure)
        {
            string message = $"the backup failed: {failure.Message.TrimEnd('.')}. {Before} {CutOption.Hint}";
            throw new CommandException(ExitCode.Failed, message, failure);
        }
        catch (IOException failure)
        {
            throw new CommandException(ExitCode.Failed, $"{path} cannot be written: {failure.Message.TrimEnd('.')}. {Before}", failure);
        }
        catch (Exception failure) when (CutPoint.IsTransient(failure))
        {
            throw new CommandException(ExitCode.Failed, $"the backup failed: {failure.Message.TrimEnd('.')}. {Before}", failure);
        }
        catch (OperationCanceledException)
        {
            throw new CommandException(ExitCode.Interrupted, $"interrupted. {Before}");
        }
    }

    private static void Announce(BackupReport report, string path, TimeSpan took, bool json)
    {
        BackupManifest made = report.Manifest;
        int unchanged = report.Starts.Count(static start => start.Content == BackupContent.Unchanged);
        int changes = report.Starts.Count(static start => start.Content == BackupContent.Mutations);
        int whole = report.Starts.Count - unchanged - changes;
        int primaries = report.Starts.Count(static start => start.IsPrimary);
        foreach (BackupManifest larger in report.Protected)
            Terminal.Note(
                $"warning: backup {larger.Number} has {Amounts.Count(larger.Entries())} entries and this one has " +
                $"{Amounts.Count(made.Entries())}. If the cluster has lost data, run 'grid restore --backup {larger.Number}'. " +
                "Otherwise, add --accept-shrink to let --keep delete it.");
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
