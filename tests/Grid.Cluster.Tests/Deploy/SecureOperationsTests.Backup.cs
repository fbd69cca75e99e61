using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <content>The continuous backup.</content>
public sealed partial class SecureOperationsTests
{
    /// <summary>The metrics of the backup process that alerts use.</summary>
    public static string[] BackupMetrics { get; } =
        ["grid_backup_restorable_timestamp_seconds", "grid_backup_failures_total", "grid_backup_gaps_total", "grid_backup_buffered_bytes"];

    [Fact]
    public async Task A_continuous_backup_brings_back_a_cleared_keyspace_and_a_removed_user()
    {
        IKeyspace<string, string> invoices = Secure.Admin.Grid.GetKeyspace<string, string>("invoices");
        IUserGrain users = Secure.Admin.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        await invoices.SetAsync("1", "paid", cancellationToken: Token);
        await Secure.AddUserAsync("accountant", "a long password", "invoices=read");
        string saved = await ReadUserAsync();
        string metrics = $"127.0.0.1:{Ports.Free(1)[0]}";
        ChildProcess backup = Secure.Start("backup", "continuous", "--continuous", "--users", "--metrics", metrics);
        await Until.TrueAsync(() => backup.Errors.Contains("The log continues it"), () => backup.Errors);

        await invoices.ClearAsync(cancellationToken: Token);
        using HttpClient http = new();
        string page = await http.GetStringAsync(new Uri($"http://{metrics}/metrics"), Token);
        Assert.All(BackupMetrics, metric => Assert.Matches($@"\n{metric}[{{ ]", page));
        await Until.AnswersAsync("the clear is stored", HasClearAsync, () => backup.Errors);
        await users.RemoveUserAsync("accountant");

        JsonElement clears = (await Secure.RunAsync("restore", "continuous", "--list", "--json")).Expect(0).Json.GetProperty("clears");
        string before = clears[0].GetProperty("before").GetString()!;
        (await Secure.RunAsync("restore", "continuous", "--at", before, "-k", "invoices", "--users")).Expect(0);
        backup.Terminate();
        Assert.Equal("paid", (await invoices.GetAsync("1", cancellationToken: Token)).Value);
        Assert.Equal(saved, await ReadUserAsync());
        Assert.Equal(0, await backup.ExitAsync(Until.Limit));

        async Task<string> ReadUserAsync() =>
            JsonSerializer.Serialize((await users.ExportUsersAsync()).Single(static user => user.Name == "accountant"));

        async Task<bool> HasClearAsync()
        {
            using IBackupStore store = BackupLocation.Parse(Path.Combine(Secure.AdminDirectory, "continuous")).OpenToRead();
            BackupDirectory directory = new(store);
            return (await LogCatalog.ReadAsync(directory, await directory.ReadAllAsync(Token), Token)).Timeline.Clears.Count > 0;
        }
    }
}
