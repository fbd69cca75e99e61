using System.Collections.Concurrent;
using Grid.Server;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Grid.Server.Restores;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Runs the loops of a continuous backup with short periods, against a cluster and a store in memory.</summary>
public sealed class ContinuousBackupTests : IAsyncDisposable
{
    private readonly MemoryCluster _cluster = new(shards: 2);
    private readonly MemoryStore _store = new();
    private readonly ConcurrentQueue<string> _notes = new();
    private readonly List<Writer> _writers = [];
    private ContinuousSettings _settings = new(new BackupSettings { Cluster = "test", IsContinuous = true, Retain = TimeSpan.FromDays(1) })
    {
        ReadPeriod = TimeSpan.FromMilliseconds(8),
        UploadPeriod = TimeSpan.FromMilliseconds(30),
        CheckPeriod = TimeSpan.FromMilliseconds(50),
    };

    private int Backups => _store.Files.Keys.Count(static name => BackupNames.NumberOf(name) is not null);

    public async ValueTask DisposeAsync()
    {
        foreach (Writer writer in _writers)
        {
            await writer.StopAsync();
            writer.Stop.Dispose();
            writer.Monitor.Dispose();
        }

        _cluster.Dispose();
        _store.Dispose();
    }

    [Fact]
    public async Task An_outage_fills_only_the_buffer_and_needs_no_new_backup()
    {
        _settings = _settings with { MaxBufferedBytes = 1 };
        _store.LosesReplies = true;
        Writer writer = Start();
        await AssertCurrentAsync(writer);
        int failures = 0;
        _store.BeforeCall = () => throw new StoreRequestException($"outage {Interlocked.Increment(ref failures)}", new TimeoutException());
        await UntilNotedAsync("failed to store the log: outage");
        long buffered = writer.Monitor.BufferedBytes;
        int later = failures + 6;
        await UntilAsync(() => failures >= later);
        Assert.Equal(buffered, writer.Monitor.BufferedBytes);

        _store.BeforeCall = static () => Task.CompletedTask;
        await AssertCurrentAsync(writer);
        Assert.Equal(1, Backups);
        Assert.DoesNotContain(_notes, static note => note.Contains("standing by"));
    }

    [Theory]
    [InlineData("nothing", 1)]
    [InlineData("backlog", 2)]
    [InlineData("shard", 2)]
    [InlineData("cluster", 2)]
    public async Task A_restart_takes_a_new_backup_only_after_a_loss(string lost, int backups)
    {
        Writer first = Start();
        await AssertCurrentAsync(first);
        await first.StopAsync();
        string[] before = [.. _cluster.Lines()];
        for (int i = 0; i < 20; i++)
            _cluster.Set(1, $"{i}", new string('x', 50_000));
        if (lost == "backlog")
            _cluster.DropLog(1);
        if (lost is "shard" or "cluster")
            _cluster.Renew(1);
        if (lost == "cluster")
            _cluster.Renew(0);

        await AssertCurrentAsync(Start());
        Assert.Equal(backups, Backups);
        RestorePoints points = await RestorePoints.ReadAsync(new BackupDirectory(_store), "store", TestContext.Current.CancellationToken);
        Assert.Equal(lost is "shard" or "cluster", Record.Exception(points.DemandOneCluster) is CommandException);
        Assert.Equal(before, await BackupTesting.RestoreAsync(_store, number: null, first.Monitor.Restorable));
    }

    [Fact]
    public async Task A_second_writer_stands_by_and_takes_over()
    {
        Writer first = Start();
        await AssertCurrentAsync(first);
        Writer second = Start();
        await UntilNotedAsync("standing by");
        await first.StopAsync();
        await AssertCurrentAsync(second);
    }

    [Theory]
    [InlineData(BackupNames.SegmentPrefix)]
    [InlineData(BackupNames.DataPrefix)]
    public async Task Deleted_files_cause_a_new_backup(string prefix)
    {
        Writer writer = Start();
        await AssertCurrentAsync(writer);

        // The writer waits, because a backup during the deletion could reuse a file that is deleted next.
        TaskCompletionSource deleted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _store.BeforeCall = () => deleted.Task;
        foreach (string name in _store.Files.Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal)))
            _store.Files.TryRemove(name, out _);
        deleted.SetResult();
        await UntilNotedAsync("backup 2 is complete");
        await AssertCurrentAsync(writer);
    }

    [Theory]
    [InlineData(BackupNames.SegmentPrefix)]
    [InlineData(BackupNames.DataPrefix)]
    public async Task A_corrupt_file_is_reported_unlisted_and_replaced(string prefix)
    {
        Writer first = Start();
        await AssertCurrentAsync(first);
        await first.StopAsync();
        long segment = (await BackupTesting.CatalogAsync(_store)).Intact[0].Log!.FirstSegment;
        string name = prefix == BackupNames.SegmentPrefix ? BackupNames.Segment(segment) : "shard-0000-000001.vcs";
        _store.Files[name][^1] ^= 1;

        Writer second = Start();
        await UntilNotedAsync("backup 2 is complete");
        await UntilAsync(() => _store.Files.ContainsKey(BackupNames.CorruptPrefix + name));
        await AssertCurrentAsync(second);
        Assert.Contains(_notes, note => note.Contains($"{name} is corrupt"));
        Assert.Empty((await BackupTesting.CatalogAsync(_store)).StartsFor(first.Monitor.Restorable));
    }

    [Fact]
    public async Task A_deleted_value_leaves_with_the_retention()
    {
        _cluster.Set(0, "kept", "1");
        BackupSettings settings = _settings.Backup with { Retain = TimeSpan.FromTicks(1) };
        await _cluster.BackUpAsync(_store, settings: settings);
        _cluster.Set(0, "kept", "2");
        await _cluster.BackUpAsync(_store, settings: settings);
        Assert.DoesNotContain(_store.Files.Keys, static name => BackupNames.WriterOf(name) == 1);
    }

    [Fact]
    public void A_clock_is_skewed_only_beyond_the_duration_of_the_round()
    {
        using BackupMonitor monitor = new(_notes.Enqueue, TimeProvider.System);
        TimeRange round = new(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddSeconds(5));
        monitor.NoteClocks(round, [round.From, round.To]);
        monitor.NoteClocks(round, [round.From, round.To.AddSeconds(40)]);
        Assert.Contains("clock is 40 s behind", Assert.Single(_notes));
    }

    [Fact]
    public async Task Expired_backups_and_segments_are_deleted_and_the_rest_is_restorable()
    {
        _settings = _settings with { Backup = _settings.Backup with { Retain = TimeSpan.FromMilliseconds(100) }, MinLog = default };
        _cluster.Set(0, "a", "1");
        Writer writer = Start();
        await UntilNotedAsync("backup 3 is complete");
        await UntilAsync(() => !_store.Files.ContainsKey(BackupNames.Manifest(1)) && !_store.Files.ContainsKey(BackupNames.Segment(3)));
        await writer.StopAsync();

        DateTimeOffset oldest = (await BackupTesting.CatalogAsync(_store)).Timeline.Ranges[0].From;

        // The times of the log are rounded up to milliseconds.
        Assert.True(oldest.AddMilliseconds(-1) <= DateTimeOffset.UtcNow - _settings.Backup.Retain);
        Assert.Equal(["all/a=1"], await BackupTesting.RestoreAsync(_store, number: null, oldest));
    }

    [Fact]
    public async Task The_location_of_another_cluster_is_refused()
    {
        await _cluster.BackUpAsync(_store, settings: new BackupSettings { Cluster = "other" });
        Assert.Contains("cluster 'other'", (await Assert.ThrowsAsync<CommandException>(() => Start().Running)).Message);
    }

    [Fact]
    public async Task A_cluster_with_the_same_ID_does_not_displace_a_running_backup()
    {
        using LogRig other = new(shards: 2);
        _store.BeforeCall = () =>
        {
            // The other cluster's log grows between any two calls.
            lock (other)
            {
                other.Read();
                string name = BackupNames.Segment(other.Upload().Number);
                _store.Files[name] = other.Store.Files[name];
            }

            return Task.CompletedTask;
        };

        Task running = Start().Running;
        await UntilAsync(() => running.IsCompleted);
        Assert.Contains("another cluster with the same ID", (await Assert.ThrowsAsync<CommandException>(() => running)).Message);
    }

    private Writer Start()
    {
        BackupMonitor monitor = new(_notes.Enqueue, TimeProvider.System);
        CancellationTokenSource stop = new();
        ContinuousBackup backup = new(new BackupDirectory(_store), _cluster, _settings, monitor, TimeProvider.System);
        _writers.Add(new Writer(monitor, stop, Task.Run(() => backup.RunAsync(stop.Token))));
        return _writers[^1];
    }

    /// <summary>Writes an entry, and checks a restore of a round that began after it.</summary>
    private async Task AssertCurrentAsync(Writer writer)
    {
        _cluster.Set(0, $"{Guid.NewGuid()}", "1");
        DateTimeOffset time = DateTimeOffset.UtcNow.AddMilliseconds(1);
        for (int rounds = 0; rounds < 2; rounds++)
        {
            await UntilAsync(() => writer.Monitor.Restorable > time);
            time = writer.Monitor.Restorable;
        }

        Assert.Equal(_cluster.Lines().ToArray(), await BackupTesting.RestoreAsync(_store, number: null, time));
    }

    private Task UntilNotedAsync(string text) => UntilAsync(() => _notes.Any(note => note.Contains(text)));

    private async Task UntilAsync(Func<bool> condition)
    {
        for (int polls = 0; !condition(); polls++)
        {
            Assert.True(polls < 6000, string.Join('\n', _notes));
            await Task.Delay(10, TestContext.Current.CancellationToken);
        }
    }

    private sealed record Writer(BackupMonitor Monitor, CancellationTokenSource Stop, Task Running)
    {
        public async Task StopAsync()
        {
            await Stop.CancelAsync();
            await Task.WhenAny(Running);
        }
    }
}
