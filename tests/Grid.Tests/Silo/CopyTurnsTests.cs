using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests steps that are queued to read a copy that is replaced before they run.</summary>
public sealed class CopyTurnsTests
{
    [Fact]
    public async Task A_step_runs_under_the_lock_of_the_copy_that_it_reads_even_after_a_replacement()
    {
        PagePool pages = new();
        using ShardCopy before = new(0, new CopyName("a", Guid.NewGuid()), pages), after = new(0, new CopyName("a", Guid.NewGuid()), pages);
        HostedCopy place = new(before);
        LaterTurns turns = new();
        CopyTurns steps = new(place.Copy, turns);
        ShardSnapshot scan = before.Store.BeginSnapshot(EntryVersion.Pack(1, 1));
        bool underLock = false;
        Task<bool> locked, slice;

        // The steps find the lock taken. A load installs another copy and disposes of the old one before they run.
        lock (before.Gate)
        {
            locked = steps.RunAsync(() => underLock = before.Gate.IsHeldByCurrentThread);
            slice = steps.RunAsync(() => scan.Next(new NoSink(), 1, 1));
            Assert.False(underLock);
            place.Install(after);
        }

        turns.RunAll();

        Assert.True(await locked);
        Assert.True(underLock);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => slice);
    }

    [Fact]
    public async Task A_step_needs_no_turn_while_the_lock_is_free()
    {
        using ShardCopy copy = new(0, new CopyName("a", Guid.NewGuid()), new PagePool());

        Task<bool> step = new CopyTurns(copy, new LaterTurns()).RunAsync(() => copy.Gate.IsHeldByCurrentThread);

        Assert.True(step.IsCompleted);
        Assert.False(copy.Gate.IsHeldByCurrentThread);
        Assert.True(await step);
    }

    /// <summary>A scheduler that holds turns until the test runs them.</summary>
    private sealed class LaterTurns : TaskScheduler
    {
        private readonly Queue<Task> _queue = new();

        public void RunAll()
        {
            while (_queue.TryDequeue(out Task? task))
                TryExecuteTask(task);
        }

        protected override IEnumerable<Task> GetScheduledTasks() => _queue;

        protected override void QueueTask(Task task) => _queue.Enqueue(task);

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;
    }

    private sealed class NoSink : ISnapshotSink
    {
        public void OnKeyspace(int id, string name)
        {
        }

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version)
        {
        }
    }
}
