using System.CommandLine;
using System.Diagnostics;
using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Grid.Server.Clusters;
using Grid.Server.Commands.Transfer;
using Grid.Server.Serving;
using Grid.Server.Terminals;
using Grid.Server.Transfer;
using Grid.Silo.Cuts;
using Microsoft.Extensions.Hosting;

namespace Grid.Server.Commands.Backups;

/// <summary><c>grid backup</c>: writes one backup, or backs up continuously.</summary>
internal static class BackupCommand
{
    public static Command Create()
    {
        Command backup = new("backup",
            "Back up all data to a directory, S3 or Azure Blob Storage, once or continuously. Every transaction is included completely " +
            "or not at all. Use 'grid restore' to restore.");
        BackupOptions options = new();
        options.AddTo(backup);
        backup.SetAction(async (parsed, cancellation) =>
        {
            BackupLocation location = BackupLocation.Parse(parsed.GetValue(options.Location)!);
            if (parsed.GetValue(options.Continuous))
                await RunContinuouslyAsync(location, options, parsed, cancellation);
            else
                await RunOnceAsync(location, options, parsed, cancellation);
            return ExitCode.Done;
        });
        return backup;
    }

    private static async Task RunOnceAsync(BackupLocation location, BackupOptions options, ParseResult parsed, CancellationToken cancellation)
    {
        await using ClusterConnection cluster = await options.Connect.OpenAsync(parsed, cancellation);
        ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
        ICutSource? cut = options.PerShard.SourceOf(parsed, cluster.Operator, status);
        (IBackupSource source, Func<Task> confirm) =
            await ClusterSource.BeginAsync(cluster, status, cut, parsed.GetValue(options.AllowIncomplete), cancellation);
        BackupSettings settings = options.SettingsOf(parsed, cluster) with
        {
            Keyspaces = await KeyspaceDefinition.TryReadAllAsync(cluster.Grid, cluster.Operator, status, cancellation),
            Users = options.IncludesUsers(parsed)
                ? await BackupUsers.ReadAsync(cluster, parsed.GetValue(options.Users), cancellation)
                : null,
            ConfirmAsync = confirm,
        };
        long began = Stopwatch.GetTimestamp();
        BackupReport report = await WriteAsync(location, source, settings, cancellation);
        BackupOutput.Announce(report, location.ToString(), Stopwatch.GetElapsedTime(began), parsed.GetValue(options.Json));
    }

    private static async Task RunContinuouslyAsync(BackupLocation location, BackupOptions options, ParseResult parsed, CancellationToken stop)
    {
        using BackupMonitor monitor = new(SystemdJournal.Note, TimeProvider.System);
        try
        {
            using IHost? metrics = parsed.GetValue(options.Metrics) is { } address ? await BackupMetricsHost.StartAsync(address, stop) : null;
            using IBackupStore store = await monitor.RetryAsync($"open {location}", () => Task.FromResult(location.OpenToWrite()), stop);
            BackupDirectory directory = new(store) { Warn = limitation => monitor.Note($"warning: {limitation}.") };
            await monitor.RetryAsync($"check {location}", () => StoreCheck.RunAsync(directory, stop), stop);
            await using ClusterConnection cluster = await monitor.RetryAsync("connect", () => options.Connect.OpenAsync(parsed, stop), stop);
            ClusterStatus status = await monitor.RetryAsync("read the status", () => cluster.Operator.AskStatusAsync(stop), stop);
            ContinuousSettings settings = new(options.SettingsOf(parsed, cluster));
            ClusterLogSource source = new(cluster, status.Shards.Count, monitor)
            {
                Codec = settings.Backup.Codec,
                IncludesUsers = options.IncludesUsers(parsed),
                RequiresUsers = parsed.GetValue(options.Users),
                AllowsIncomplete = parsed.GetValue(options.AllowIncomplete),
            };
            await new ContinuousBackup(directory, source, settings, monitor, TimeProvider.System).RunAsync(stop);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            monitor.Note("stopped.");
        }
    }

    private static async Task<BackupReport> WriteAsync(
        BackupLocation location, IBackupSource source, BackupSettings settings, CancellationToken cancellation)
    {
        const string Before = "Earlier backups are unchanged.";
        try
        {
            using IBackupStore store = location.OpenToWrite();
            BackupDirectory directory = new(store) { Warn = static limitation => Terminal.Note($"warning: {limitation}.") };
            await StoreCheck.RunAsync(directory, cancellation);
            BackupRun run = new(directory, source, settings, TimeProvider.System);
            return await Terminal.ProgressAsync(
                $"backup {location}", source.Shards, bytes: false, progress => run.RunAsync(progress, cancellation));
        }
        catch (BackupException unusable)
        {
            throw new CommandException(ExitCode.Failed, $"{location} cannot be used: {unusable.Message}. {Before}", unusable);
        }
        catch (CutException failure)
        {
            string message = $"the backup failed: {failure.Message.TrimEnd('.')}. {Before} {CutOption.Hint}";
            throw new CommandException(ExitCode.Failed, message, failure);
        }
        catch (IOException failure)
        {
            throw new CommandException(ExitCode.Failed,
                $"{location} cannot be written: {failure.Message.TrimEnd('.')}. The retained backups are unchanged.", failure);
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
}
