using Grid.Formats.Buffers;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Checks that a snapshot received in a full sync is also written to disk, if the disk accepts it.</summary>
public sealed class ReceivedBaseTests
{
    [Fact]
    public async Task A_stalled_disk_delays_no_load_and_gets_no_checkpoint()
    {
        using ManualResetEventSlim works = new();
        using BackgroundThreads threads = new();
        using ShardCopy copy = new(0, new CopyName("silo", Guid.NewGuid()), new PagePool());
        SimFolder folder = new(new SimRandom(1));
        List<BaseFile> made = [];
        List<Exception> failures = [];
        LogHold hold = new(bytesMax: 0);
        using ReceivedBase received = new(copy, new StandingFolder(folder, works), new BaseFile(0, copy.Name.CopyId, 1, 1, false, 0), hold, threads, made.Add, (failure, _) => failures.Add(failure))
        {
            WaitLimit = TimeSpan.FromMilliseconds(50),
        };
        PooledBuffer item = PooledBuffer.Rent(4);
        item.Write([0, 1, 2, 3]);
        await received.AppendAsync(item, 1);
        await received.AppendAsync(item, 1);
        item.Release();

        // This checkpoint was abandoned, so the copy is free for another one.
        Assert.True(hold.IsOver);
        works.Set();
        await received.EndAsync(isLoaded: true);
        Assert.IsType<TimeoutException>(Assert.Single(failures));
        Assert.Empty(made);
        Assert.Empty(folder.List());
    }

    /// <summary>A folder that blocks file creation until the test releases it.</summary>
    private sealed class StandingFolder(SimFolder folder, ManualResetEventSlim works) : IDiskFolder
    {
        public IReadOnlyList<string> List() => folder.List();

        public IDiskFile Create(string name)
        {
            works.Wait();
            return folder.Create(name);
        }

        public Stream OpenRead(string name) => folder.OpenRead(name);

        public void Rename(string from, string to) => folder.Rename(from, to);

        public void Delete(string name) => folder.Delete(name);

        public void Flush(string name) => folder.Flush(name);

        public void Flush() => folder.Flush();
    }
}
