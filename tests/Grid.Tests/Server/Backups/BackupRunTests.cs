using System.CommandLine;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Node.Disks;
using Grid.Server;
using Grid.Server.Backups;
using Grid.Server.Restores;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests backups with the real silo and tool code, on a faulty simulated disk and on the file system.</summary>
public sealed class BackupRunTests
{
    private static readonly long Later = new DateTimeOffset(2100, 1, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Whatever_was_written_in_between_each_backup_is_the_data_of_its_moment(ulong seed)
    {
        SimRandom random = new(seed);
        SimFolder folder = new(random);
        using MemoryCluster cluster = new(shards: 3);
        Dictionary<int, string[]> expected = [];
        HashSet<BackupContent> seen = [];
        for (int round = 1; round <= 12; round++)
        {
            for (int i = random.Below(300); i > 0; i--)
                Write(cluster, random);
            if (random.Chance(0.2))
                cluster.DropLog(random.Below(3));
            if (random.Chance(0.1))
                cluster.Renew(random.Below(3));
            cluster.Epoch += random.Below(2);
            BackupReport report = await cluster.BackUpAsync(folder, settings: new BackupSettings { Cluster = "test", Codec = random.Pick([SnapshotCodec.None, SnapshotCodec.Lz4, SnapshotCodec.Zstd]) });
            Assert.Equal(round, report.Manifest.Number);
            seen.UnionWith(report.Starts.Select(static start => start.Content));
            expected[round] = [.. cluster.Lines()];
        }

        Assert.Contains(BackupContent.Base, seen);
        Assert.Contains(BackupContent.Mutations, seen);
        foreach ((int number, string[] lines) in expected)
            Assert.Equal(lines, await BackupTesting.RestoreAsync(folder, number));
    }

    [Fact]
    public async Task Nothing_is_written_where_nothing_has_changed()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 2);
        cluster.Set(0, "a", "1");
        Assert.All((await cluster.BackUpAsync(folder)).Starts, static start => Assert.Equal(BackupContent.Base, start.Content));
        cluster.Set(1, "b", "2");
        BackupReport second = await cluster.BackUpAsync(folder);
        Assert.Equal([BackupContent.Unchanged, BackupContent.Mutations], second.Starts.Select(static start => start.Content));
        Assert.Equal([1, 2], second.Manifest.Shards.Select(static shard => shard.Files.Count));
    }

    [Fact]
    public async Task A_shard_without_replicas_keeps_a_backlog_for_its_next_backup()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 1);
        await cluster.BackUpAsync(folder);
        for (int i = 0; i < 10; i++)
            cluster.Set(0, $"k{i}", new string('v', 50_000));
        cluster.TrimLog(0);
        Assert.Equal(BackupContent.Mutations, Assert.Single((await cluster.BackUpAsync(folder)).Starts).Content);
    }

    [Fact]
    public async Task After_a_power_failure_at_any_point_the_last_backup_is_intact_and_the_next_one_works()
    {
        bool ended = false;
        for (int call = 1; !ended; call++)
        {
            SimRandom random = new((ulong)call);
            SimFolder folder = new(random);
            using MemoryCluster cluster = new(shards: 2);
            cluster.Set(0, "a", "1");
            cluster.Set(1, "b", "1");
            await cluster.BackUpAsync(folder, keep: 1);
            string[] before = [.. cluster.Lines()];
            cluster.Set(1, "b", "2");
            cluster.Renew(0);
            cluster.Set(0, "c", new string('x', 1000));
            string[] after = [.. cluster.Lines()];
            folder.PowerEndsAt = folder.Calls + call;
            try
            {
                await cluster.BackUpAsync(folder, keep: 1);
                ended = true;
            }
            catch (PowerLostException)
            {
            }

            folder = folder.Next(powerWasLost: true);
            int newest = (await BackupTesting.NumbersAsync(folder))[0];
            Assert.Equal(newest == 1 ? before : after, await BackupTesting.RestoreAsync(folder, newest));
            Assert.True(!ended || newest == 2);
            BackupReport next = await cluster.BackUpAsync(folder, keep: 1);
            Assert.Equal([next.Manifest.Number], next.Kept);
            Assert.Equal(after, await BackupTesting.RestoreAsync(folder, next.Manifest.Number));
            Assert.Equal(next.Manifest.Files().Count() + 1, folder.List().Count);
        }
    }

    [Fact]
    public async Task A_full_disk_ends_a_backup_which_takes_its_files_with_it()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 2);
        cluster.Set(0, "a", "1");
        await cluster.BackUpAsync(folder);
        string[] before = [.. cluster.Lines()];
        long used = folder.Bytes;
        folder.BytesMax = used + 2000;
        cluster.Set(0, "b", "small");
        for (int i = 0; i < 100; i++)
            cluster.Set(1, $"{i}", $"{new SimRandom((ulong)i).NextGuid()}{new SimRandom((ulong)i + 1000).NextGuid()}");
        IOException full = await Assert.ThrowsAsync<IOException>(() => cluster.BackUpAsync(folder));
        Assert.Contains("No space", full.Message);
        Assert.Equal(used, folder.Bytes);
        Assert.Equal(before, await BackupTesting.RestoreAsync(folder, 1));
    }

    [Fact]
    public async Task A_lower_limit_frees_a_full_disk()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 1);
        for (int i = 0; i < 4; i++)
            await cluster.BackUpAsync(folder);
        cluster.Set(0, "a", "1");
        folder.BytesMax = folder.Bytes;
        await Assert.ThrowsAsync<IOException>(() => cluster.BackUpAsync(folder, keep: 2));
        Assert.Equal([4, 3], await BackupTesting.NumbersAsync(folder));
        Assert.Equal([5, 4], (await cluster.BackUpAsync(folder, keep: 2)).Kept);
    }

    [Fact]
    public async Task In_object_storage_a_second_backup_at_any_point_of_the_first_leaves_only_intact_backups()
    {
        for (int call = 1; ; call++)
        {
            using MemoryStore store = new();
            using MemoryCluster cluster = new(shards: 2);
            await cluster.BackUpAsync(store);
            cluster.Renew(0);
            cluster.Set(1, "a", "1");
            int left = call;
            store.BeforeCall = () => Interlocked.Decrement(ref left) == 0 ? cluster.BackUpAsync(store, keep: 2) : Task.CompletedTask;
            Assert.True(await Record.ExceptionAsync(() => cluster.BackUpAsync(store, keep: 1)) is null or BackupException);
            if (left > 0)
                break;

            IReadOnlyList<int> numbers = await new BackupDirectory(store).NumbersAsync(TestContext.Current.CancellationToken);
            Assert.True(numbers[0] > 1);
            foreach (int number in numbers)
                Assert.Equal(number == 1 ? [] : ["all/a=1"], await BackupTesting.RestoreAsync(store, number, time: null));
        }
    }

    [Fact]
    public async Task Every_corrupt_or_missing_file_is_named_and_the_next_backup_does_not_build_on_it()
    {
        using TemporaryFolder home = new();
        File.WriteAllText(home.File("notes.txt"), "mine");
        using MemoryCluster cluster = new(shards: 1);
        using (FileFolder folder = FileFolder.Open(home.Root))
        {
            for (int i = 0; i < 3; i++)
            {
                cluster.Set(0, $"key{i}", "value");
                await cluster.BackUpAsync(folder);
            }
        }

        using (FileFolder folder = FileFolder.OpenToRead(home.Root))
        {
            string[] files = [.. folder.List().Where(BackupNames.IsData)];
            Assert.Equal(3, files.Length);
            foreach (string name in files.Append(BackupNames.Manifest(3)))
            {
                byte[] bytes = File.ReadAllBytes(home.File(name));
                foreach (int at in new[] { 0, bytes.Length / 2, bytes.Length - 10 })
                {
                    byte[] corrupt = [.. bytes];
                    corrupt[at] ^= 1;
                    File.WriteAllBytes(home.File(name), corrupt);
                    Assert.Contains(name, (await Assert.ThrowsAsync<BackupException>(() => BackupTesting.RestoreAsync(folder, 3))).Message);
                }

                File.WriteAllBytes(home.File(name), bytes);
            }

            File.Delete(home.File(files[1]));
            Assert.Equal($"{files[1]} is missing", (await Assert.ThrowsAsync<BackupException>(() => BackupTesting.RestoreAsync(folder, 3))).Message);
            Assert.Single(await BackupTesting.RestoreAsync(folder, 1));
        }

        using (FileFolder folder = FileFolder.Open(home.Root))
        {
            BackupReport next = await cluster.BackUpAsync(folder);
            Assert.Equal(BackupContent.Base, Assert.Single(next.Starts).Content);
            Assert.Contains("is missing", Assert.Single(next.Problems));
            string name = Assert.Single(next.Manifest.Files()).Name;
            byte[] bytes = File.ReadAllBytes(home.File(name));
            bytes[^20] ^= 1;
            File.WriteAllBytes(home.File(name), bytes);
            next = await cluster.BackUpAsync(folder, keep: 1);
            Assert.Contains($"{name} is corrupt", Assert.Single(next.Problems));
            Assert.Equal(3, (await BackupTesting.RestoreAsync(folder, 5)).Count());
        }

        Assert.Equal("mine", File.ReadAllText(home.File("notes.txt")));
    }

    [Fact]
    public async Task A_shard_that_fails_is_read_again_and_one_that_cannot_be_read_ends_the_backup()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 2);
        int failures = 2;
        cluster.Opening = shard =>
        {
            if (shard == 1 && failures-- > 0)
                throw new InvalidOperationException("gone");
        };
        await cluster.BackUpAsync(folder);

        // A transient failure to open a shard must not resend data that the last backup already has.
        failures = 1;
        Assert.All((await cluster.BackUpAsync(folder)).Starts, static start => Assert.Equal(BackupContent.Unchanged, start.Content));
        failures = int.MaxValue;
        Assert.Equal("gone", (await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.BackUpAsync(folder))).Message);
        Assert.Equal([2, 1], await BackupTesting.NumbersAsync(folder));
    }

    [Fact]
    public async Task A_folder_is_for_one_cluster()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 1);
        await cluster.BackUpAsync(folder);
        BackupException refused = await Assert.ThrowsAsync<BackupException>(() => cluster.BackUpAsync(folder, settings: new BackupSettings { Cluster = "other" }));
        Assert.Contains("cluster 'test'", refused.Message);
    }

    [Fact]
    public async Task Keyspaces_are_chosen_and_renamed()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 1);
        cluster.Write(0, static log => Mutation.WriteCreateKeyspace(log, 1, "users"));
        cluster.Set(0, "a", "1");
        cluster.Write(0, static log => Mutation.WriteSet(log, 1, "u"u8, "2"u8, 0));
        await cluster.BackUpAsync(folder);
        RestoreSettings settings = new() { Keyspaces = new HashSet<string> { "users" }, Names = new Dictionary<string, string> { ["users"] = "old" } };
        Assert.Equal(["old/u=2"], await BackupTesting.RestoreAsync(folder, 1, settings));
    }

    /// <summary>The keyspace may have been empty, which scripts must tolerate. But a mistyped name must not overwrite other data.</summary>
    [Fact]
    public async Task A_keyspace_that_the_backup_does_not_have_is_refused_only_where_data_could_be_lost_by_it()
    {
        using TemporaryFolder home = new();
        using (MemoryCluster cluster = new(shards: 1))
        using (FileFolder folder = FileFolder.Open(home.Root))
        {
            cluster.Write(0, static log => Mutation.WriteCreateKeyspace(log, 1, "users"));
            cluster.Set(0, "a", "1");
            cluster.Write(0, static log => Mutation.WriteSet(log, 1, "u"u8, "2"u8, 0));
            await cluster.BackUpAsync(folder);
        }

        Assert.Equal(ExitCode.Done, await CheckAsync("--keyspace", "all", "--keyspace", "user", "--overwrite"));
        Assert.Equal(ExitCode.Done, await CheckAsync("--map", "user=old"));
        CommandException refused = await Assert.ThrowsAsync<CommandException>(() => CheckAsync("--map", "user=old", "--overwrite"));
        Assert.Equal(ExitCode.No, refused.ExitCode);
        Assert.Contains("'user'; its keyspaces are: all, users. Nothing was written", refused.Message);

        Task<int> CheckAsync(params string[] options)
        {
            Assert.True(CommandLines.TryParse(GridCommand.Create(), ["restore", home.Root, "--check", .. options], TextWriter.Null, out ParseResult? parsed));
            return parsed!.InvokeAsync(new InvocationConfiguration { EnableDefaultExceptionHandler = false }, TestContext.Current.CancellationToken);
        }
    }

    private static void Write(MemoryCluster cluster, SimRandom random)
    {
        int shard = random.Below(3);
        byte[] key = Encoding.Latin1.GetBytes($"key{shard}-{random.Below(60)}");
        byte[] value = Encoding.Latin1.GetBytes(new string((char)('a' + random.Below(26)), random.Below(3000)));
        long expiry = random.Chance(0.3) ? Later + random.Below(1000) : 0;

        // A keyspace exists only after it is declared. Declaring it again has no effect.
        int keyspace = random.Below(3);
        if (keyspace > 0)
            cluster.Write(shard, log => Mutation.WriteCreateKeyspace(log, keyspace, $"keyspace{keyspace}"));
        switch (random.Below(20))
        {
            case < 10:
                cluster.Write(shard, log => Mutation.WriteSet(log, keyspace, key, value, expiry));
                break;
            case < 14:
                cluster.Write(shard, log => Mutation.WriteDelete(log, keyspace, key));
                break;
            case < 18:
                cluster.Write(shard, log => Mutation.WriteExpire(log, keyspace, key, expiry));
                break;
            case 18:
                cluster.Write(shard, log => Mutation.WriteClear(log, keyspace));
                break;
            default:
                cluster.Write(shard, log => Mutation.WriteClear(log, keyspace));
                if (keyspace > 0)
                    cluster.Write(shard, log => Mutation.WriteDelete(log, keyspace, []));
                break;
        }
    }
}
