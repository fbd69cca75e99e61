using System.Text;
using Grid.Formats.Mutations;
using Grid.Server.Backups;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Scheduled backups of a cluster that has lost data do not delete the last backup that has the data.</summary>
public sealed class ShrunkBackupTests : IDisposable
{
    private const int Shards = 4;

    private readonly SimFolder _folder = new(new SimRandom(1));
    private readonly MemoryCluster _cluster = new(Shards);

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(1, Shards)]
    [InlineData(3, Shards)]
    [InlineData(3, 1)]
    public async Task The_last_backup_before_a_loss_is_retained_until_the_loss_is_accepted(int keep, int lostShards)
    {
        Fill(entriesPerShard: 10);
        await _cluster.BackUpAsync(_folder, keep);
        await _cluster.BackUpAsync(_folder, keep);
        string[] before = [.. _cluster.Lines()];
        Lose(lostShards);

        for (int run = 0; run <= keep; run++)
            Assert.Equal(2, Assert.Single((await _cluster.BackUpAsync(_folder, keep)).Protected).Number);
        Assert.Equal(keep + 1, (await BackupTesting.NumbersAsync(_folder)).Count);
        Assert.Equal(before, await BackupTesting.RestoreAsync(_folder, 2));

        BackupReport accepted = await _cluster.BackUpAsync(_folder, keep, new BackupSettings { Cluster = "test", AcceptShrink = true });
        Assert.Equal(keep, accepted.Kept.Count);
        Assert.Empty(accepted.Protected);
    }

    [Fact]
    public async Task Each_of_two_losses_retains_a_backup_and_a_refilled_cluster_releases_both()
    {
        foreach (int entries in (int[])[30, 10, 0])
        {
            Lose(Shards);
            Fill(entries);
            await _cluster.BackUpAsync(_folder, keep: 1);
        }

        Assert.Equal([4, 2, 1], (await _cluster.BackUpAsync(_folder, keep: 1)).Kept);
        Fill(entriesPerShard: 30);
        Assert.Equal([5], (await _cluster.BackUpAsync(_folder, keep: 1)).Kept);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_last_copy_of_a_small_keyspace_is_retained(bool isFromOlderRelease)
    {
        using MemoryStore store = new();
        Fill(entriesPerShard: 20);
        AddOrder(expiryUnixMs: 0);
        BackupManifest first = (await _cluster.BackUpAsync(store)).Manifest;
        if (isFromOlderRelease)
        {
            first = first with { Shards = [.. first.Shards.Select(static shard => shard with { LastingEntries = null })] };
            store.Files[BackupNames.Manifest(1)] = Encoding.UTF8.GetBytes(ManifestText.Write(first));
        }

        _cluster.Write(0, static log => Mutation.WriteClear(log, 1));
        await _cluster.BackUpAsync(store, keep: 1);
        BackupReport report = await _cluster.BackUpAsync(store, keep: 1);

        Assert.Equal([3, 1], report.Kept);
        Assert.Contains("keyspace 'orders'", BackupPlan.DescribeLoss(Assert.Single(report.Protected), report.Manifest));
        Assert.Contains("orders/o=1", await BackupTesting.RestoreAsync(store, 1, time: null));
    }

    [Fact]
    public async Task Short_lived_entries_retain_no_backup()
    {
        Fill(entriesPerShard: 20);
        AddOrder(DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeMilliseconds());
        await _cluster.BackUpAsync(_folder);
        _cluster.Write(0, static log => Mutation.WriteClear(log, 1));
        Assert.Equal([2], (await _cluster.BackUpAsync(_folder, keep: 1)).Kept);
    }

    private void AddOrder(long expiryUnixMs)
    {
        _cluster.Write(0, static log => Mutation.WriteCreateKeyspace(log, 1, "orders"));
        _cluster.Write(0, log => Mutation.WriteSet(log, 1, "o"u8, "1"u8, expiryUnixMs));
    }

    private void Fill(int entriesPerShard)
    {
        for (int i = 0; i < Shards * entriesPerShard; i++)
            _cluster.Set(i % Shards, $"key{i}", "value");
    }

    private void Lose(int shards)
    {
        for (int shard = 0; shard < shards; shard++)
            _cluster.Renew(shard);
    }
}
