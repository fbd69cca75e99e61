using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.HotKeys;
using Grid.Silo.Operators;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <content>Tests transactions across shards.</content>
public sealed partial class UserTests
{
    [Fact]
    public async Task Permissions_limits_and_the_audit_log_cover_every_shard_of_a_transaction()
    {
        await AddAsync("boss", "*=all", "boss's");
        string password = CheapHash.Of("teller's");
        await ChangeAsync(new UserRecord { Name = "teller", Password = password, Grants = ["bank*=data", "*=view"] }, isNew: true);
        await EmbeddedHost.GridOf(_first).ConfigureKeyspaceAsync("bank-small", new KeyspaceSettings { EntriesMax = 3 }, Token);
        using IHost host = await StartOrleansClientAsync("Security:User=teller", "Security:UserPassword=teller's");
        IGrid grid = EmbeddedHost.GridOf(host);
        IKeyspace<string, long> bank = grid.GetKeyspace<string, long>("bank");
        await SpreadAsync("bank-large");

        await DeniedAsync(() => SpreadAsync("vault"));
        await Assert.ThrowsAsync<GridOverloadedException>(() => SpreadAsync("bank-small"));

        Assert.Contains(_log, static line => line.StartsWith("User 'teller' does not have permission", StringComparison.Ordinal) && line.Contains("vault", StringComparison.Ordinal));
        Assert.Equal(1, (await bank.GetAsync("home", cancellationToken: Token)).Value);
        foreach (string untouched in (string[])["vault", "bank-small"])
            Assert.Equal(0, (await EmbeddedHost.GridOf(_first).GetKeyspace(untouched).GetStatisticsAsync(cancellationToken: Token)).Entries);

        IGrainFactory grains = host.Services.GetRequiredService<IGrainFactory>();
        IGridOperatorGrain cluster = grains.GetGrain<IGridOperatorGrain>(0);
        ReportedKey[] keys = [];
        await Until.AnswersAsync("the conflicts are reported", async () =>
        {
            // A primary that is handed over forgets its conflicts.
            foreach (HostedCopy hosted in _first.Services.GetRequiredService<CopyHost>().All)
                hosted.Use(_ => AddConflicts(hosted.Primary?.Transactions.Conflicts));
            await Record.ExceptionAsync(async () => keys = [.. (await cluster.GetTransactionsAsync(0)).Conflicts.Select(static one => one.Key)]);
            return keys.Any(static key => key.Keyspace == "vault");
        });
        Assert.Superset(new HashSet<ReportedKey> { new("bank", "hot", null), new("vault", null, null) }, keys.ToHashSet());
        await DeniedAsync(() => cluster.PauseTransactionsAsync(true));
        ICopyReaderGrain reader = grains.GetGrain<IBackupGrain>(BackupGrain.NewKey(0, Silos()[0])).AsReference<ICopyReaderGrain>();
        await DeniedAsync(reader.KeepAliveAsync);

        await ChangeAsync(new UserRecord { Name = "teller", Password = password, Grants = ["*=export"] }, isNew: false);
        Func<Task>[] cut = [reader.KeepAliveAsync, cluster.GetMarksAsync, () => cluster.PauseTransactionsAsync(false), reader.AbandonAsync];
        foreach (Func<Task> call in cut)
        {
            Exception? failure = null;
            await Until.AnswersAsync("the user is known", async () => (failure = await Record.ExceptionAsync(call)) is not GridUnavailableException);
            Assert.Null(failure);
        }

        Assert.Contains("User 'teller' requested an export: PauseTransactionsAsync(False)", _log);

        bool AddConflicts(FrequentKeys? counts)
        {
            foreach (string keyspace in (string[])["bank", "vault"])
                counts?.Add(keyspace, "hot"u8, _first.Services.GetRequiredService<TimeProvider>().NowMs);
            return true;
        }

        // The keys are on all shards.
        async Task SpreadAsync(string keyspace)
        {
            GridBatch batch = new();
            batch.Increment(bank, "home");
            for (int key = 0; key < 40; key++)
                batch.Increment(grid.GetKeyspace<string, long>(keyspace), $"{key}");
            await batch.ExecuteAsync(new CallOptions { Timeout = Until.Limit }, Token);
        }
    }
}
