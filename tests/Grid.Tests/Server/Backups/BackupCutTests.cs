using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Silo.Cuts;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Backs up a cluster during transfers between its shards, and checks that the restored balances add up to 0.</summary>
public sealed class BackupCutTests
{
    private const int Shards = 3;
    private const int Seeds = 16;

    [Theory]
    [InlineData(0)]
    [InlineData(0.03)]
    public async Task Full_and_incremental_backups_tear_no_transfer(double faultRate)
    {
        List<long?> sums = [];
        for (int seed = 0; seed < Seeds; seed++)
        {
            // The first transfer begins before or at any step of the first backup.
            using TransferringCluster cluster = new(Shards, seed) { FaultRate = faultRate, IdleCalls = seed };
            SimFolder folder = new(new SimRandom(1));
            for (int backup = 0; backup < 3; backup++)
            {
                sums.Add(await SumOfBackupAsync(cluster, folder));
                Assert.False(cluster.IsPaused);
            }
        }

        Assert.All(sums.OfType<long>(), static sum => Assert.Equal(0, sum));
        Assert.InRange(sums.Count(static sum => sum is null), 0, faultRate > 0 ? sums.Count / 5 : 0);
    }

    [Fact]
    public async Task Without_a_cut_the_same_transfers_are_torn()
    {
        List<long?> sums = [];
        for (int seed = 0; seed < 10; seed++)
        {
            using TransferringCluster cluster = new(Shards, seed) { IsCut = false };
            SimFolder folder = new(new SimRandom(1));
            sums.AddRange([await SumOfBackupAsync(cluster, folder), await SumOfBackupAsync(cluster, folder)]);
        }

        Assert.Contains(sums, static sum => sum is not (0 or null));
    }

    [Fact]
    public async Task A_cluster_without_transactions_is_not_paused()
    {
        using TransferringCluster cluster = new(Shards, seed: 1) { IdleCalls = int.MaxValue };

        Assert.Equal(0, await SumOfBackupAsync(cluster, new SimFolder(new SimRandom(1))));
        Assert.Equal(0, cluster.Pauses);
    }

    [Fact]
    public async Task Backups_under_transfers_are_incremental_and_leave_no_read_open()
    {
        using TransferringCluster cluster = new(Shards, seed: 1);
        SimFolder folder = new(new SimRandom(1));
        await cluster.BackUpAsync(folder);

        BackupReport second = await cluster.BackUpAsync(folder);

        Assert.All(second.Starts, static start => Assert.Equal(BackupContent.Mutations, start.Content));
        Assert.Empty(cluster.OpenReads);
    }

    [Fact]
    public async Task A_shard_without_a_primary_fails_the_backup_without_a_pause()
    {
        using TransferringCluster cluster = new(Shards, seed: 1) { FaultRate = 1 };
        SimFolder folder = new(new SimRandom(1));

        Assert.Contains("Shard 0 has no primary", (await Assert.ThrowsAsync<CutException>(() => cluster.BackUpAsync(folder))).Message);
        Assert.Equal(0, cluster.Pauses);
        Assert.Empty(await BackupTesting.NumbersAsync(folder));
    }

    [Fact]
    public async Task A_read_waits_until_its_replica_has_reached_the_cut()
    {
        using MemoryCluster cluster = new(shards: 1);
        IBackupGrain replica = await cluster.OpenAsync(0, again: false, TestContext.Current.CancellationToken);

        Task<BackupStart> start = replica.BeginAsync(new BackupRequest { MinOffset = 3 });
        cluster.Set(0, "a", "1");

        Assert.Equal(3, (await start).Point.Offset);
    }

    [Fact]
    public async Task A_new_primary_voids_the_cut_because_it_cannot_count_the_decisions_of_the_old_one()
    {
        using TransferringCluster cluster = new(Shards, seed: 1) { IdleCalls = int.MaxValue };
        CutPoint point = new(cluster, Shards, new CutSettings(), TimeProvider.System);
        await point.SetAsync(TestContext.Current.CancellationToken);
        IReadOnlyList<ShardMark> marks = (await cluster.GetMarksAsync(TestContext.Current.CancellationToken))!;

        point.Confirm(marks);
        Assert.Throws<CutException>(() => point.Confirm([marks[0] with { Epoch = 2 }, .. marks.Skip(1)]));
    }

    /// <summary>Returns null if the backup failed. A restored prepare would be a line that is no balance.</summary>
    private static async Task<long?> SumOfBackupAsync(TransferringCluster cluster, SimFolder folder)
    {
        try
        {
            IEnumerable<string> lines = await BackupTesting.RestoreAsync(folder, (await cluster.BackUpAsync(folder)).Manifest.Number);
            return lines.Sum(static line => long.Parse(line["all/a=".Length..], CultureInfo.InvariantCulture));
        }
        catch (CutException)
        {
            Assert.Empty(cluster.OpenReads);
            return null;
        }
    }
}
