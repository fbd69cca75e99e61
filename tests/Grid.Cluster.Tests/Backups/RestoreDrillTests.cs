using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Observability;
using Grid.Cluster.Tests.Server;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Grid.Server.Formatting;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Restores a secure, embedded application with the commands of the manual.</summary>
[Collection(Processes.Name)]
public sealed class RestoreDrillTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Location = "s3://backups/grid";
    private const string Backup = $"backup {Location} --continuous --users";
    private const string ExampleTime = "2027-03-01T14:30:00Z";
    private const string ExampleHosts = "host1 host2 host3";

    private readonly string[] _manual = File.ReadAllLines(Path.Combine(Deployed.Root, "src", "docs", "operating", "restore.md"));
    private readonly TemporaryDirectory _home = new();
    private readonly FlakyS3 _bucket = new();
    private string _application = "";
    private DateTimeOffset _goodTime;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_application_survives_the_loss_of_all_machines_and_a_bad_deployment()
    {
        await _bucket.StartAsync();
        (ulong token, ulong version) = await RunAndLoseAsync();

        await using DrillBank bank = await CreateAsync("new", Documented($"init {ExampleHosts} --ca saved/certificates"), shards: 3);
        await bank.StartAsync();
        await bank.PayAsync(7);
        await bank.SettleAsync();
        _bucket.IsFailing = true;
        await RestoreAsync(bank, $"restore {Location} --exact --users");
        await AssertRestoredAsync(bank, balance: 11, pending: []);
        Assert.True(await bank.LockAsync() > token);
        Assert.True((await bank.Customers.GetEntryAsync(1, default, Token)).Version > version);
        Assert.Contains(await bank.Grains.GetGrain<IUserGrain>(0).GetUsersAsync(), static user => user.Name == "teller");

        await DeployBadVersionAsync(bank);
        CommandOutcome preview = await RunAsync(Connected($"restore {Location} --at {ExampleTime} --exact --dry-run"));
        Assert.Contains("'customers': 0 added, 1 replaced, 1 deleted, 0 unchanged", preview.Output);
        await InterruptRestoreAsync(bank);
        await RestoreAsync(bank, $"restore {Location} --at {ExampleTime} --exact");
        await AssertRestoredAsync(bank, balance: 111, pending: [100]);
        Assert.False(await bank.Grid.GetKeyspace("created-later").ExistsAsync("key"u8, default, Token));
        await bank.PayAsync(2);
        Assert.Equal(113, Assert.Single(await bank.SettleAsync()));
    }

    public async ValueTask DisposeAsync()
    {
        await _bucket.DisposeAsync();
        _home.Dispose();
    }

    /// <summary>Leaves the cluster as a killed command does, and then kills a silo.</summary>
    private static async Task InterruptRestoreAsync(DrillBank bank)
    {
        RestoreRequest request = new(Location, ["customers"], RestoreMode.Exact, MinEpoch: 0, Lineages: [], "the same command");
        await bank.Grains.GetGrain<IRestoreGrain>(0).BeginRestoreAsync(request);
        await bank.KillOneAsync();
        await Until.AnswersAsync("every shard rejects its keys", async () =>
            (await Task.WhenAll(Enumerable.Range(0, 20).Select(IsRejectedAsync))).All(static isRejected => isRejected));

        async Task<bool> IsRejectedAsync(int key) =>
            await Assert.ThrowsAnyAsync<GridException>(async () => await bank.Customers.GetAsync(key, default, Token))
                is GridCommandException { Code: "LOADING" };
    }

    private static async Task AssertRestoredAsync(DrillBank bank, int balance, int[] pending)
    {
        await bank.Letters.ResumeAsync(Token);
        Assert.Equal(balance, Assert.Single(await bank.SettleAsync()));
        await bank.Traffic.AssertCausalAsync();
        await Until.TrueAsync("the reminder ticks", () => bank.Effects.Ticks.Count(static name => name == "interest") >= 3);
        Assert.DoesNotContain("fee", bank.Effects.Ticks.SkipWhile(static name => name == "fee"));
        Assert.Equal(pending.SelectMany(static amount => Enumerable.Repeat(amount, DrillBank.Accounts)), bank.Effects.Payments);
        Assert.Equal(pending, bank.Effects.Jobs);
        Assert.Equal("ada", (await bank.Customers.GetAsync(1, default, Token)).Value!.Email);
        Assert.False(await bank.Customers.ExistsAsync(2, default, Token));
        await Assert.ThrowsAsync<GridDuplicateException>(
            async () => await bank.Customers.SetAsync(3, new("ada"), cancellationToken: Token));
    }

    /// <returns>A fencing token and a version that the cluster issued after its backup had ended.</returns>
    private async Task<(ulong Token, ulong Version)> RunAndLoseAsync()
    {
        await using DrillBank bank = await CreateAsync("lost", ["init", .. DrillBank.Hosts], shards: 4);
        Directory.Move(Path.Combine(_application, "grid-cluster", "certificates"), Path.Combine(_home.Sub("saved"), "certificates"));
        await bank.StartAsync();
        await bank.Customers.CreateUniqueIndexAsync(customer => customer.Email, cancellationToken: Token);
        await bank.Grains.GetGrain<IUserGrain>(0).SetUserAsync(new UserRecord { Name = "teller", Grants = ["*=read"] }, isNew: true);
        await using (ChildProcess backup = Start(Connected(Backup)))
        {
            await bank.PayAsync(1);
            await UntilStoredAsync(backup);
            await bank.Customers.SetAsync(1, new("ada"), cancellationToken: Token);
            await bank.Account(0).RemindAsync("interest");
            await bank.PayAsync(10);
            Assert.Equal(11, Assert.Single(await bank.SettleAsync()));
            await bank.Traffic.RunDuringAsync(() => UntilStoredAsync(backup));
        }

        return (await bank.LockAsync(), (await bank.Customers.SetAsync(1, new("lost"), cancellationToken: Token)).Version);
    }

    /// <summary>Backs up a state with pending events and a pending job, and then changes every part of it.</summary>
    private async Task DeployBadVersionAsync(DrillBank bank)
    {
        _bucket.IsFailing = false;
        _bucket.Clear();
        bank.Effects.IsBusy = true;
        await bank.Letters.PauseAsync(Token);
        await bank.PayAsync(100);
        await using ChildProcess backup = Start(Connected(Backup));
        await bank.Traffic.RunDuringAsync(() => UntilStoredAsync(backup));

        bank.Effects.IsBusy = false;
        await bank.Letters.ResumeAsync(Token);
        await bank.PayAsync(1000);
        await bank.Account(0).RemindAsync("fee");
        await bank.Customers.SetAsync(1, new("wrong"), cancellationToken: Token);
        await bank.Customers.SetAsync(2, new("ada"), cancellationToken: Token);
        await bank.Grid.GetKeyspace("created-later").SetAsync("key"u8, "1"u8, cancellationToken: Token);
        Assert.Equal(1111, Assert.Single(await bank.SettleAsync()));
    }

    private async Task RestoreAsync(DrillBank bank, string command)
    {
        bank.Effects.Payments.Clear();
        bank.Effects.Jobs.Clear();
        bank.Effects.Ticks.Clear();
        Assert.DoesNotContain("different moments", (await RunAsync(Connected(command))).Errors);
    }

    /// <summary>Waits until the bucket has a backup, and a round of the log that began after this call.</summary>
    private async Task UntilStoredAsync(ChildProcess backup)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        await Until.TrueAsync(() => backup.Errors.Contains("The log continues it"), () => backup.Errors);
        using IBackupStore store = _bucket.Open(Location);
        BackupDirectory directory = new(store);
        await Until.AnswersAsync("the log is current", async () =>
        {
            SegmentHeader last = await LogSegment.ReadHeaderAsync(directory, (await LogSegment.ListAsync(directory, Token))[^1], Token);
            _goodTime = last.LastComplete!.To;
            return last.LastComplete.From > now;
        });
    }

    private async Task<DrillBank> CreateAsync(string name, string[] init, int shards)
    {
        int[] ports = Ports.Row(2);
        _application = _home.Sub(name);
        await RunAsync(
            [.. init, "--embedded", "-o", _application, $"--shards={shards}", $"--silo-port={ports[0]}", $"--gateway-port={ports[1]}"]);
        return new DrillBank(_application);
    }

    private string[] Documented(string command)
    {
        Assert.Contains($"    grid {command}", _manual);
        return command.Replace(ExampleTime, MomentText.Of(_goodTime)).Replace(ExampleHosts, string.Join(' ', DrillBank.Hosts)).Split(' ');
    }

    /// <summary>Every command uses the certificate that the first cluster issued, as an unchanged client would.</summary>
    private string[] Connected(string command)
    {
        string administrator = Path.Combine(_application, "grid-cluster", "admin");
        foreach (string file in (string[])["admin.crt", "admin.key", "ca.crt"])
            File.Copy(Path.Combine(_home.Sub("saved"), "certificates", file), Path.Combine(administrator, file), overwrite: true);
        return [.. Documented(command), "--config", Path.Combine(administrator, "silo.json"), "--timeout", "60"];
    }

    private ChildProcess Start(string[] arguments) => ChildProcess.Start(GridBinary.Path, arguments, _home.Sub("."), _bucket.Variables);

    private async Task<CommandOutcome> RunAsync(string[] arguments)
    {
        await using ChildProcess command = Start(arguments);
        CommandOutcome outcome = new(await command.ExitAsync(2 * Until.Limit), command.Output, command.Errors);
        output.WriteLine($"{DateTime.UtcNow:T} grid {string.Join(' ', arguments)}\n{outcome.Output}{outcome.Errors}");
        return outcome.Expect(0);
    }
}
