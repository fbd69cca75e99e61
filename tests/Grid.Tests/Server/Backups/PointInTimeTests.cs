using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Following;
using Grid.Formats.Mutations;
using Grid.Node.Disks;
using Grid.Server;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Grid.Server.Formatting;
using Grid.Server.Restores;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests which times a log restores, and what they contain.</summary>
public sealed class PointInTimeTests : IDisposable
{
    private readonly LogRig _rig = new(shards: 2);

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_restore_has_whole_transactions_all_earlier_writes_and_no_later_one(bool hasOldSilo)
    {
        int seeds = int.TryParse(Environment.GetEnvironmentVariable("GRID_SEEDS"), out int given) ? given : 10;
        for (int seed = 1; seed <= seeds; seed++)
        {
            using LogSimulation simulation = new(seed) { HasOldSilo = hasOldSilo, DemandsOrder = !hasOldSilo };
            await simulation.RunAsync(rounds: 40);
            Assert.Equal((seed, null), (seed, await simulation.CheckAsync(restores: 15)));
            Assert.Equal(hasOldSilo, simulation.CausalRestores == 0);
        }
    }

    [Fact]
    public async Task The_simulation_detects_that_rounds_without_a_cut_are_not_causal()
    {
        using LogSimulation simulation = new(seed: 1) { HasOldSilo = true };
        await simulation.RunAsync(rounds: 40);
        Assert.Contains("lacks an earlier one", await simulation.CheckAsync(restores: 15));
    }

    [Fact]
    public async Task The_simulation_detects_wrong_cuts()
    {
        using LogSimulation simulation = new(seed: 1) { HasOldSilo = true, DemandsOrder = false };
        await simulation.RunAsync(rounds: 40);
        Assert.Contains("is torn", await simulation.CheckAsync(restores: 50, static log => log.Cut with { Decided = [] }));
        Assert.Contains("is torn", await simulation.CheckAsync(restores: 50, static log => log.Cut with { Offset = log.End.Offset }));
    }

    [Fact]
    public async Task Idle_segments_are_skipped_but_no_change_between_them()
    {
        await _rig.BackUpAsync();
        List<(DateTimeOffset Time, string[] Lines)> expected = [];
        for (int segment = 0; segment < 2000; segment++)
        {
            if (segment is 40 or 1100)
                _rig.Cluster.Set(0, $"{segment}", "1");
            expected.Add((_rig.Read(), [.. _rig.Cluster.Lines()]));
            _rig.Upload();
        }

        foreach (int index in (int[])[31, 39, 40, 1099, 1100, 1999])
        {
            int calls = 0;
            _rig.Store.BeforeCall = () => Task.FromResult(Interlocked.Increment(ref calls));
            (DateTimeOffset time, string[] lines) = expected[index];
            Assert.Equal(lines, await BackupTesting.RestoreAsync(_rig.Store, number: null, time, data => Assert.Equal(time, data.Reached)));
            Assert.InRange(calls, 1, 250);
        }
    }

    [Fact]
    public async Task Each_time_has_its_collections_and_definitions()
    {
        _rig.Cluster.Run(0, ["RPUSH", "list", "a", "b"]);
        await _rig.BackUpAsync(() => _rig.Cluster.Run(0, ["RPUSH", "list", "only once"]));
        List<(DateTimeOffset Time, string Command, string[] Lines)> expected = [];
        foreach (string command in (string[])["LPOP list", "HSET hash f v", "RENAME list moved", "SET s 1", "APPEND s 2", "DEL hash"])
        {
            _rig.Cluster.Run(0, command.Split(' '));
            _rig.Cluster.Metadata = new BackupMetadata([new KeyspaceDefinition { Name = command }], null, []);
            expected.Add((_rig.Read(), command, [.. _rig.Cluster.Lines()]));
        }

        _rig.Upload();
        foreach ((DateTimeOffset time, string command, string[] lines) in expected)
        {
            Assert.Equal(lines, await BackupTesting.RestoreAsync(_rig.Store, number: null, time, data =>
                Assert.Equal(command, Assert.Single(data.Metadata.Keyspaces!).Name)));
        }
    }

    [Fact]
    public async Task Each_clear_is_listed_once_with_a_time_that_has_all_of_its_entries()
    {
        await _rig.BackUpAsync();
        for (int i = 0; i < 70; i++)
        {
            _rig.Cluster.Set(0, "a", $"{i}");
            _rig.Cluster.Set(1, "b", $"{i}");
            _rig.Read();
            for (int shard = 0; shard < 2; shard++)
            {
                _rig.Cluster.Write(shard, static log => Mutation.WriteClear(log, 0));
                _rig.Read();
                _rig.Upload();
            }
        }

        int calls = 0;
        _rig.Store.BeforeCall = () => Task.FromResult(calls++);
        Timeline listed = (await BackupTesting.CatalogAsync(_rig.Store)).Timeline;
        Assert.InRange(calls, 1, 10);
        Assert.Single(listed.Ranges);
        Assert.Equal(70, listed.Clears.Count);
        Assert.Equal(["all/a=31", "all/b=31"], await _rig.RestoreAsync(listed.Clears[31].Before));
        Assert.Empty(await _rig.RestoreAsync(listed.Clears[31].Seen));
    }

    [Theory]
    [InlineData("restore/1", true)]
    [InlineData("other-link", false)]
    public async Task The_clear_of_a_restore_is_listed_but_is_no_loss(string link, bool isRestore)
    {
        await _rig.BackUpAsync();
        PooledBuffer position = PooledBuffer.Rent(64);
        byte[] key = FollowRecord.KeyOf(0, Encoding.UTF8.GetBytes(link));
        new KeyChange { Kind = KeyChangeKind.Set, Keyspace = 1, Key = key }.Write(position);
        _rig.Cluster.Write(0, static log => Mutation.WriteCreateKeyspace(log, 1, StagingKeyspace.Name));
        _rig.Cluster.Write(0, static log => Mutation.WriteClear(log, 0));
        _rig.Cluster.Write(0, log => Mutation.WriteCompound(log, 1, 0, position.Span, default, 0, []));
        position.Release();
        _rig.Read();
        _rig.Upload();

        Timeline listed = (await BackupTesting.CatalogAsync(_rig.Store)).Timeline;
        Assert.Equal((isRestore, isRestore), (Assert.Single(listed.Clears).IsRestore, listed.FindLastLoss() is null));
    }

    [Fact]
    public async Task Times_outside_the_log_are_refused_with_the_nearest_ones()
    {
        await _rig.BackUpAsync();
        DateTimeOffset first = _rig.Now;
        _rig.Now += SegmentBuilder.MaxLag;
        DateTimeOffset last = _rig.Read();
        _rig.Upload();

        await AssertRefusedAsync(first.AddTicks(-1), $"oldest restorable time is {MomentText.Of(first)}");
        await AssertRefusedAsync(first.AddSeconds(5), $"{MomentText.Of(first)} and {MomentText.Of(last)}");
        await AssertRefusedAsync(last.AddTicks(1), $"newest restorable time is {MomentText.Of(last)}");
    }

    [Fact]
    public async Task No_restore_ends_while_an_entry_moves_between_shards()
    {
        _rig.Cluster.Set(0, "a", "1");
        await _rig.BackUpAsync();
        DateTimeOffset during = _rig.Read(cursors =>
        {
            var target = _rig.Cluster.ReadLog(1, cursors);
            _rig.Cluster.Set(1, "a", "1");
            _rig.Cluster.Write(0, static log => Mutation.WriteDelete(log, 0, "a"u8));
            return [target, _rig.Cluster.ReadLog(0, cursors) with { Conversions = 1 }];
        });
        DateTimeOffset after = _rig.Read(cursors => _rig.ReadAll(cursors).Select(static reply => reply with { Conversions = 1 }));
        _rig.Upload();

        Assert.Equal(["all/a=1"], await _rig.RestoreAsync(during));
        Assert.Equal(["all/a=1"], await _rig.RestoreAsync(after));
    }

    [Fact]
    public async Task A_clock_that_is_set_back_adds_nothing_to_earlier_times()
    {
        await _rig.BackUpAsync();
        DateTimeOffset before = _rig.Read();
        _rig.Now = before.AddSeconds(-2);
        _rig.Cluster.Set(0, "later", "1");
        for (int i = 0; i < 3; i++)
            _rig.Read();
        _rig.Upload();

        Assert.Empty(await _rig.RestoreAsync(before.AddMilliseconds(1)));
        Assert.Single(await _rig.RestoreAsync(_rig.Now));
    }

    [Fact]
    public async Task A_corrupt_or_missing_segment_is_named_and_earlier_times_remain()
    {
        await _rig.BackUpAsync();
        DateTimeOffset before = _rig.Now;
        _rig.Cluster.Set(0, "a", "1");
        _rig.Read();
        string name = BackupNames.Segment(_rig.Upload().Number);
        _rig.Read();
        _rig.Upload();
        byte[] intact = _rig.Store.Files[name];
        for (int at = 0; at < intact.Length; at++)
        {
            foreach (byte[] corrupt in (byte[][])[intact[..at], [.. intact[..at], (byte)~intact[at], .. intact[(at + 1)..]]])
            {
                _rig.Store.Files[name] = corrupt;
                Assert.Contains(name, (await Assert.ThrowsAsync<BackupException>(() => _rig.RestoreAsync(_rig.Now))).Message);
            }
        }

        Assert.EndsWith(MomentText.Of(before), (await Assert.ThrowsAsync<BackupException>(() => _rig.RestoreAsync(_rig.Now))).Message);
        Assert.Empty(await _rig.RestoreAsync(before));
        _rig.Store.Files.TryRemove(name, out _);
        Assert.Equal([$"{name} is missing"], (await BackupTesting.CatalogAsync(_rig.Store)).Problems);
        await AssertRefusedAsync(_rig.Now, $"newest restorable time is {MomentText.Of(before)}");
    }

    [Theory]
    [InlineData(3, 3, "add --at 2027-01-01T00:00:02.000Z")]
    [InlineData(1, 2, "add --backup 1")]
    [InlineData(1, 4, "add --backup 1")]
    public async Task Older_data_never_passes_for_the_newest(int firstDeleted, int lastDeleted, string advice)
    {
        await _rig.BackUpAsync();
        for (int segment = 3; segment <= 4; segment++)
        {
            _rig.Cluster.Set(0, "a", $"{segment}");
            _rig.Read();
            _rig.Upload();
        }

        for (int segment = firstDeleted; segment <= lastDeleted; segment++)
            _rig.Store.Files.TryRemove(BackupNames.Segment(segment), out _);
        await AssertRefusedAsync(time: null, advice);

        await _rig.BackUpAsync();
        Assert.Equal(["all/a=4"], await BackupTesting.RestoreAsync(_rig.Store, number: null, time: null));
    }

    [Fact]
    public async Task The_loss_of_data_that_is_only_in_the_log_is_reported_with_its_last_time()
    {
        await _rig.BackUpAsync();
        _rig.Cluster.Set(0, "a", "1");
        DateTimeOffset last = _rig.Read();
        _rig.Upload();
        _rig.Cluster.Renew(0);
        await _rig.Cluster.BackUpAsync(_rig.Store, settings: new BackupSettings { Cluster = "test" });

        RestorePoints points = await RestorePoints.ReadAsync(new BackupDirectory(_rig.Store), "store", TestContext.Current.CancellationToken);
        Assert.EndsWith($"--at {MomentText.Of(last)}", Assert.Single(points.DescribeLosses()));
        Assert.Equal(["all/a=1"], await _rig.RestoreAsync(last));
    }

    [Fact]
    public async Task The_golden_log_of_format_1_is_restored()
    {
        using FolderStore store = new(FileFolder.OpenToRead(Golden()));
        KeyspaceClear clear = Assert.Single((await BackupTesting.CatalogAsync(store)).Timeline.Clears);
        Assert.Equal("2027-01-01T00:00:03.000Z", MomentText.Of(clear.Before));
        Assert.Equal(["all/a=1"], await BackupTesting.RestoreAsync(store, number: 1, time: null));
        Assert.Equal(["all/a=1", "all/b=2"], await BackupTesting.RestoreAsync(store, number: null, clear.Before));
        Assert.Equal(["all/b=2"], await BackupTesting.RestoreAsync(store, number: null, time: null, static data =>
            Assert.Equal(["*=all"], Assert.Single(data.Metadata.Users!).Grants)));
    }

    private static string Golden([CallerFilePath] string file = "") => Path.Combine(Path.GetDirectoryName(file)!, "Log1");

    private async Task AssertRefusedAsync(DateTimeOffset? time, string reason)
    {
        CommandException refused = await Assert.ThrowsAsync<CommandException>(() => _rig.RestoreAsync(time));
        Assert.Equal(ExitCode.No, refused.ExitCode);
        Assert.Contains(reason, refused.Message);
    }
}
