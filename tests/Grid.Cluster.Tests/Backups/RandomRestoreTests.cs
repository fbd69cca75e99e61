using System.Collections.Immutable;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Grid.Server.Formatting;
using Grid.Server.Restores;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Backs up transfers continuously through faults, with real processes, and restores random times beside the live data.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class RandomRestoreTests(ITestOutputHelper output)
{
    private const int Restores = 50;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public Task Random_times_are_restored_from_S3() => RunAsync("s3");

    [Fact]
    public Task Random_times_are_restored_from_Azure() => RunAsync("azure");

    private static async Task<LogCatalog> CatalogAsync(BackupDirectory directory) =>
        await LogCatalog.ReadAsync(directory, await directory.ReadAllAsync(Token), Token);

    private static Task UntilCurrentAsync(BackupDirectory directory, ChildProcess backup)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        return Until.AnswersAsync("the present is restorable", IsCurrentAsync, () => backup.Errors);

        async Task<bool> IsCurrentAsync()
        {
            await Task.Delay(1000, Token);
            return (await CatalogAsync(directory)).Newest > now;
        }
    }

    private static async Task UntilHealthyAsync(GridProcesses cluster) =>
        await cluster.UntilAsync("all shards have three copies", Until.Limit, static status => GridProcesses.IsWhole(status, copies: 3));

    private static async Task KillPrimariesAsync(GridProcesses cluster, int silo)
    {
        await UntilHealthyAsync(cluster);
        await cluster.UntilAsync("the silo has a primary", Until.Limit, status =>
            status.Shards.Any(shard => shard.Primary?.Contains($":{cluster.SiloPort(silo)}@") is true));
        cluster.Silo(silo).Kill();
    }

    /// <summary>Runs the code of <c>grid restore</c> in this process, which saves the start of 50 others.</summary>
    private static async Task RestoreAsync(
        GridProcesses cluster, BackupDirectory directory, BackupManifest backup, DateTimeOffset time, string suffix)
    {
        using RestoreData data = new(directory, backup);
        await data.LoadAsync(time, static _ => { }, Token);
        Dictionary<string, string> names = new() { ["balances"] = $"balances{suffix}", ["ledger"] = $"ledger{suffix}" };
        RestoreRun run = new(data, new RestoreSettings { Names = names }, TimeProvider.System);
        await run.CheckAsync(static _ => { }, Token);
        await run.WriteAsync(names.Values.ToHashSet(), () => new GridTarget(cluster.Grid, null), static _ => { }, Token);
    }

    private async Task RunAsync(string scheme)
    {
        using TemporaryDirectory home = new();
        await using ObjectStoreServer server = await ObjectStoreServer.StartAsync(scheme, home.Sub("store"));
        string[] settings = ["--Grid:ShardCount=8", "--Grid:BootstrapSilos=3", "--Grid:Replicas=2", "--Grid:PrimaryAffinity=false"];
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("silos"), 3, [.. settings, GridProcesses.NoFreezes]);
        cluster.Variables = server.Variables;
        await UntilHealthyAsync(cluster);
        using IBackupStore store = server.Open();
        BackupDirectory directory = new(store);
        TransferLedger ledger = new(cluster.Grid);
        using CancellationTokenSource stop = new();
        Task transfers = Task.WhenAll(Enumerable.Range(0, 6).Select(worker => ledger.RunAsync(worker, stop.Token)));
        try
        {
            await BackUpThroughFaultsAsync(cluster, server, directory, ledger);
        }
        finally
        {
            await stop.CancelAsync();
            await transfers;
        }

        output.WriteLine((await cluster.RunAsync("restore", server.Location, "--list")).Expect(0).Output);
        Assert.Single(await directory.NumbersAsync(Token));
        DateTimeOffset last = await RestoreRandomTimesAsync(cluster, directory, ledger);
        string[] maps = ["--map", "balances=balances-cli", "--map", "ledger=ledger-cli"];
        (await cluster.RunAsync(["restore", server.Location, "--at", MomentText.Of(last), .. maps])).Expect(0);
        await ledger.CheckAsync("-cli", last);
    }

    private async Task BackUpThroughFaultsAsync(
        GridProcesses cluster, ObjectStoreServer server, BackupDirectory directory, TransferLedger ledger)
    {
        ChildProcess backup = StartBackup();
        await UntilCurrentAsync(directory, backup);

        await KillPrimariesAsync(cluster, silo: 2);
        cluster.StartSilo();
        await UntilCurrentAsync(directory, backup);

        server.Relay.IsDown = true;
        await Until.TrueAsync("the outage is reported", () => backup.Errors.Contains("failed to store the log"));
        server.Relay.IsDown = false;
        await UntilCurrentAsync(directory, backup);

        Restart();
        await UntilCurrentAsync(directory, backup);

        // All at once: the store stalls, a silo is lost, and so is the backup with its buffer.
        server.Process.Freeze();
        await KillPrimariesAsync(cluster, silo: 1);
        int acknowledged = ledger.Acknowledged;
        await Until.TrueAsync("writes continue", () => ledger.Acknowledged > acknowledged + 500);
        Restart();
        server.Process.Thaw();
        await UntilCurrentAsync(directory, backup);
        await UntilCurrentAsync(directory, backup);
        backup.Terminate();
        Assert.Equal(0, await backup.ExitAsync(Until.Limit));
        output.WriteLine(backup.Errors);

        ChildProcess StartBackup() => cluster.Start("backup", server.Location, "--continuous");

        void Restart()
        {
            backup.Kill();
            output.WriteLine(backup.Errors);
            backup = StartBackup();
        }
    }

    /// <returns>The last time that was restored.</returns>
    private async Task<DateTimeOffset> RestoreRandomTimesAsync(GridProcesses cluster, BackupDirectory directory, TransferLedger ledger)
    {
        ImmutableList<TimeRange> ranges = (await CatalogAsync(directory)).Timeline.Ranges;
        RestorePoints points = await RestorePoints.ReadAsync(directory, "store", Token);
        int seed = int.TryParse(Environment.GetEnvironmentVariable("GRID_SEED"), out int given) ? given : 1;
        output.WriteLine($"Choosing the times with GRID_SEED={seed}.");
        Random random = new(seed);
        List<TimeSpan> lags = [];
        DateTimeOffset time = default;
        int refused = 0;
        while (lags.Count < Restores)
        {
            time = ranges[0].From.AddMilliseconds(random.Next((int)(ranges[^1].To - ranges[0].From).TotalMilliseconds));
            if (ranges.Any(range => range.Contains(time)))
            {
                await RestoreAsync(cluster, directory, points.Select(number: null, time).Backup, time, $"-{lags.Count}");
                lags.Add(await ledger.CheckAsync($"-{lags.Count}", time));
                continue;
            }

            Assert.Throws<CommandException>(() => points.Select(number: null, time));
            Assert.True(++refused < 3 * Restores, "Most times are in gaps.");
        }

        lags.Sort();
        output.WriteLine($"{ledger.Acknowledged} transfers; {refused} times refused; lag: median {lags[Restores / 2]}, maximum {lags[^1]}");
        return time;
    }
}
