using System.Globalization;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using Grid.Formats.Snapshots;
using Grid.Formats.Transactions;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Primaries;
using Grid.Replication.Transactions;
using Grid.Server.Backups;
using Grid.Server.Backups.Stores;
using Grid.Server.Clusters;
using Grid.Silo.Cuts;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Transactions;

/// <summary>Tests backups, exports and the recovery from a loss while transactions across shards run.</summary>
public sealed class TransactionOperationsTests
{
    private const int Shards = 6;
    private const int Accounts = 200;

    private long _transfers;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Backups_and_exports_during_transfers_keep_the_sum_through_a_failover()
    {
        using TemporaryDirectory home = new();
        using FileFolder folder = FileFolder.Open(home.Sub("backups"));
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(Shards), probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        IServiceProvider silo = cluster.ServicesOf(cluster.Silos[0]);
        IKeyspace<string, long> balances = silo.GetRequiredService<IGrid>().GetKeyspace<string, long>("balances");
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task transfers = Task.WhenAll(Enumerable.Range(0, 8).Select(seed => TransferAsync(balances, new Random(seed), stop.Token)));
        await UntilTransfersAsync();

        await AssertBackupAsync(silo, folder);
        await AssertExportAsync(silo);

        // A tool that is lost during its cut never resumes the transactions.
        await OperatorOf(silo).PauseTransactionsAsync(true);
        await UntilTransfersAsync();
        Task killing = cluster.KillAsync(cluster.Silos[2]);
        await AssertBackupAsync(silo, folder);
        await AssertExportAsync(silo);
        await killing;
        await UntilTransfersAsync();
        await stop.CancelAsync();
        await transfers;
    }

    [Fact]
    public async Task Accepting_the_loss_of_a_home_names_its_transactions_and_releases_their_locks()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(
            3, static options => (options.ShardCount, options.Replicas, options.MinInSync) = (Shards, 0, 0), probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 1);
        IServiceProvider silo = cluster.ServicesOf(cluster.Silos[0]);

        // Placement may leave a silo without a shard.
        int[] shards = [1, 2];
        foreach (int shard in shards)
        {
            string target = cluster.Silos[shard].SiloAddress.ToParsableString();
            await Until.AnswersAsync("the shard has moved", async () => (await OperatorOf(silo).MoveShardAsync(shard, target)).Done);
        }

        await Until.TrueAsync("the moved shards have one copy each", () => shards.All(shard => cluster.CopiesOf(shard).Count() == 1));
        IKeyspace<string, long> balances = silo.GetRequiredService<IGrid>().GetKeyspace<string, long>("balances");
        (string from, string to) = (KeyOn(cluster, shards[0]), KeyOn(cluster, shards[1]));
        await TransferAsync(balances, from, to);
        await Until.AnswersAsync("the transfer has finished", async () => await OperatorOf(silo).GetTransactionsAsync(0) is { InDoubt: [], Silent: [] });
        WithoutCommits messenger = new() { Silos = [.. cluster.Silos.Select(ShardsOf)] };
        foreach (HostedCopy hosted in shards.SelectMany(cluster.CopiesOf))
        {
            lock (hosted.Copy.Gate)
                hosted.Primary!.Transactions.Connect(messenger);
        }

        await TransferAsync(balances, from, to);
        InDoubtTransaction? stuck = null;
        await Until.AnswersAsync("both shards report the transfer", async () =>
            (stuck = (await OperatorOf(silo).GetTransactionsAsync(0)).InDoubt.SingleOrDefault()) is { IsCommitted: true, Keys.Count: > 0 });

        // The client may choose either shard as the home.
        (int other, string locked, long balance) = stuck!.Home == shards[0] ? (shards[1], to, 1) : (shards[0], from, -1);
        Assert.Equal((other, new ReportedKey("balances", locked, null)), (stuck.Shards.Single(), stuck.Keys.Single()));
        InProcessSiloHandle lost = cluster.PrimaryOf(stuck.Home);
        messenger.Silos = [.. cluster.Silos.Except([lost]).Select(ShardsOf)];
        await cluster.KillAsync(lost);
        LossReport? loss = null;
        await Until.AnswersAsync("the loss is accepted", async () =>
            await Record.ExceptionAsync(async () => loss = await OperatorOf(silo).AcceptLossAsync(stuck.Home)) is null && loss!.Obstacle is null);

        // A silo that takes over a second to respond is missing from the list.
        Assert.True(loss!.Transactions is { Silent.Count: > 0 } || loss.Transactions!.InDoubt.Single().Id == stuck.Id);
        await Until.AnswersAsync("the lock is released", async () => await OperatorOf(silo).GetTransactionsAsync(0) is { InDoubt: [], Silent: [] });
        Assert.Equal(balance + 10, await balances.IncrementAsync(locked, 10, cancellationToken: Token));

        LocalShards ShardsOf(InProcessSiloHandle handle) => cluster.ServicesOf(handle).GetRequiredService<LocalShards>();
    }

    private static IGridOperatorGrain OperatorOf(IServiceProvider silo) => silo.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);

    private static string KeyOn(GridCluster cluster, int shard) => Enumerable.Range(0, Accounts).Select(static account => $"{account}").First(key =>
        cluster.SettingsOf(cluster.Silos[0]).Current.Routing.ShardOf("balances", System.Text.Encoding.UTF8.GetBytes(key), Shards) == shard);

    private static async Task TransferAsync(IKeyspace<string, long> balances, string from, string to)
    {
        GridBatch batch = new();
        batch.Increment(balances, from, -1);
        batch.Increment(balances, to, 1);
        await batch.ExecuteAsync(cancellationToken: Token);
    }

    private static async Task AssertBackupAsync(IServiceProvider silo, FileFolder folder)
    {
        ClusterStatus status = await OperatorOf(silo).AskStatusAsync(Token);
        ClusterSource source = new(OperatorOf(silo), silo.GetRequiredService<IGrainFactory>(), status)
        {
            Cut = new OperatorCutSource(OperatorOf(silo)),
        };
        BackupDirectory directory = new(new FolderStore(folder));
        BackupRun run = new(directory, source, new BackupSettings { Cluster = "test", Attempts = 60 }, TimeProvider.System);
        Balances restored = new();
        foreach (ShardBackup shard in (await run.RunAsync(static _ => { }, Token)).Manifest.Shards)
            await new ShardBackupReader(new BackupFileReader(directory, static _ => { })).ReadAsync(shard, restored, static () => default, Token);
        restored.AssertBalanced();
    }

    private static async Task AssertExportAsync(IServiceProvider silo)
    {
        ConsistentCut<ExportRead> cut = new(
            new OperatorCutSource(OperatorOf(silo)),
            Shards,
            async (shard, _) => new ExportRead(await OperatorOf(silo).OpenExportAsync(shard)),
            new CutSettings { Attempts = 60 },
            TimeProvider.System);
        ExportSettings settings = new(
            SnapshotCodec.None, ListpackDialect.Original, new HashSet<string>(), new DatabaseNumbers([], ""), new Dictionary<string, byte[]>());
        using MemoryStream file = new();
        await cut.RunAsync(
            () =>
            {
                file.SetLength(0);
                return new RdbExport(cut, Shards, settings, TimeProvider.System).RunAsync(file.WriteAsync, static _ => { }, Token);
            },
            Token);
        Balances imported = new();
        using RdbReader reader = new(imported);
        reader.Feed(file.ToArray());
        reader.Complete();
        imported.AssertBalanced();
    }

    private async Task TransferAsync(IKeyspace<string, long> balances, Random random, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            // A transfer that is rejected during the failover must leave the sum as it is, too.
            Exception? failure = await Record.ExceptionAsync(() => TransferAsync(balances, $"{random.Next(Accounts)}", $"{random.Next(Accounts)}"));
            Assert.True(failure is null or GridOverloadedException or GridNotEnoughReplicasException, $"{failure}");
            Interlocked.Add(ref _transfers, failure is null ? 1 : 0);
            await Task.Delay(random.Next(4), Token);
        }
    }

    private Task UntilTransfersAsync()
    {
        long target = Volatile.Read(ref _transfers) + 100;
        return Until.TrueAsync("more transfers commit", () => Volatile.Read(ref _transfers) >= target);
    }

    /// <summary>Collects the values of a backup or an export. A transaction's record would not be a number.</summary>
    private sealed class Balances : IBackupHandler, IRdbHandler
    {
        private readonly List<long> _values = [];

        public void AssertBalanced() => Assert.Equal((0, true), (_values.Sum(), _values.Exists(static value => value != 0)));

        public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) => OnString(key, value, null);

        public void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs) =>
            _values.Add(long.Parse(value, CultureInfo.InvariantCulture));

        public void OnPiece(string keyspace, in CollectionPiece piece) => Assert.Fail("There are no collections.");

        public void OnSkipped(string typeName, ReadOnlySpan<byte> key) => Assert.Fail("There are no collections.");

        public void OnSelectDb(int database)
        {
        }
    }

    /// <summary>Delivers all messages except those that announce a commit.</summary>
    private sealed class WithoutCommits : IShardMessenger
    {
        public required LocalShards[] Silos { get; set; }

        public void Send(int shard, ReadOnlySpan<byte> message)
        {
            if (TransactionMessage.Read(message).Kind == TransactionMessageKind.Commit)
                return;
            byte[] bytes = message.ToArray();
            foreach (ShardHost host in Silos.Select(silo => silo.Find(shard)).OfType<ShardHost>())
                _ = Task.Run(() => host.Receive(bytes));
        }
    }
}
