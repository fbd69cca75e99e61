using Grid.Client;
using Grid.DurableStreams;
using Grid.DurableStreams.Delivery;
using Grid.DurableStreams.Storage;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Runs the table against a model of the log, with random deliveries, checkpoints, trimming and crashes.</summary>
public sealed class CursorTableTests
{
    /// <summary>Enough for about 240 cursors.</summary>
    private const int MaxCursorBytes = 20_000;

    [Theory]
    [InlineData(5)]
    [InlineData(1000)]
    public void Every_event_is_delivered_in_order_and_none_is_trimmed_before(int streams)
    {
        for (int seed = 0; seed < 4; seed++)
            new Simulation(streams, new Random(seed)).Run();
    }

    [Fact]
    public void Partitions_are_spread_evenly_whatever_the_order_of_the_silos()
    {
        string[] silos = ["a", "b", "c"];
        string[] owners = PartitionAssignment.Compute(silos, 16);
        Assert.Equal(owners, PartitionAssignment.Compute(["c", "a", "b"], 16));
        Assert.All(silos, silo => Assert.InRange(owners.Count(owner => owner == silo), 4, 6));
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(20, true)]
    public void Many_backlogs_share_the_budget_of_their_partition(int streams, bool areFull)
    {
        DetailedCursor[] cursors = [.. Enumerable.Range(0, streams).Select(static key => new DetailedCursor(
            new StoredCursor(new Subscription(Guid.NewGuid(), StreamId.Create("n", key), default), default, default),
            new CursorDetails(Lag: 1, StreamBytes: key == 0 ? 1 << 20 : 10 << 20, FailureHistory.None)))];
        FullStreams full = new CheckpointPlanner(new(), new()).FindFullStreams(new TableSnapshot(default, cursors, [], default, []));
        Assert.Equal((false, areFull), (full.Contains(StreamId.Create("n", 0)), full.Contains(StreamId.Create("n", 1))));
    }

    /// <summary>Each of three owners counts crashes from its own start, and at most one of them sees the crash.</summary>
    [Theory]
    [InlineData(null, 0)]
    [InlineData(0, 1)]
    [InlineData(1, 1)]
    [InlineData(2, 1)]
    public void A_crash_during_a_call_counts_once_across_handovers(int? witness, int expected)
    {
        Subscription subscription = new(Guid.NewGuid(), StreamId.Create("n", 1), GrainId.Create("t", "k"));
        var first = EventPosition.At(new StreamEntryId(1, 0));
        Checkpoint stored = new() { Watermark = first.Entry, Cursors = [new StoredCursor(subscription, first, default)] };
        for (int owner = 0; owner < 3; owner++)
        {
            int crashes = 10 * owner;
            CursorTable table = new(new(), stored, [subscription], crashes);
            if (owner == 0)
                table.SetCall(table.TakeNewCursor()!, new OpenCall(first, first.Next(), crashes));
            TableSnapshot last = table.TakeSnapshot(handoverCrashes: owner == witness ? crashes + 1 : crashes);
            stored = Checkpoint.Decode(new(true, new CheckpointPlanner(new(), stored).CreateCheckpoint(last).Encode()));
        }

        Assert.Equal(expected, Assert.Single(stored.DetailedCursors).Details.Failures.Crashes);
    }

    private sealed class Simulation(int streams, Random random)
    {
        private static readonly DurableStreamOptions Options = new() { RetentionBytes = 0, MaxBacklogBytes = 1024 };

        private readonly List<(StreamEntryId Id, LogEntry Entry)> _log = [];
        private readonly List<Cursor> _running = [];
        private readonly Dictionary<StreamId, Queue<EventPosition>> _undelivered = [];
        private readonly Subscription[] _subscriptions = [.. Enumerable.Range(0, streams)
            .Select(static key => new Subscription(Guid.NewGuid(), StreamId.Create("n", key), GrainId.Create("t", "k")))];

        private CursorTable _table = null!;
        private CheckpointPlanner _planner = null!;
        private LogTrimmer _trimmer = null!;
        private byte[] _stored = new Checkpoint().Encode();
        private ulong _appended;

        public void Run()
        {
            Recover();
            for (int step = 0; step < 600; step++)
            {
                Action action = random.Next(20) switch { < 6 => Append, < 12 => Read, < 17 => Deliver, < 19 => Save, _ => Recover };
                action();
            }

            while (_running.Count > 0 || _log.Exists(stored => stored.Id > _table.ReadThrough))
            {
                Read();
                Deliver();
            }

            Save();
            Assert.All(_undelivered.Values, Assert.Empty);
            Assert.Empty(_log);
            Assert.Equal((long)_appended * 100, Checkpoint.Decode(new(true, _stored)).Read.Bytes);
        }

        private void Append()
        {
            for (int i = 0; i < 10; i++, _appended++)
            {
                StreamEntryId id = new(1 + (_appended / 3), _appended % 3);
                StreamId stream = _subscriptions[random.Next(streams)].Stream;
                LogEntry entry = new(LogEntryKind.Events, stream) { Events = new ReadOnlyMemory<byte>[random.Next(1, 4)] };
                _log.Add((id, entry));
                _undelivered.TryAdd(stream, new Queue<EventPosition>());
                for (int index = 0; index < entry.Events.Length; index++)
                    _undelivered[stream].Enqueue(EventPosition.At(id, index));
            }
        }

        private void Read()
        {
            foreach ((StreamEntryId id, LogEntry entry) in _log.Where(stored => stored.Id > _table.ReadThrough).Take(200))
                _table.Apply(id, entry, 100, []);
            while (_table.TakeNewCursor() is { } cursor)
                _running.Add(cursor);
        }

        private void Deliver()
        {
            for (int i = 0; i < 20 && _running.Count > 0; i++)
            {
                Cursor cursor = _running[random.Next(_running.Count)];
                CursorWork? work = _table.TakeWork(cursor, siloCrashes: 0);
                if (work is null)
                    _running.Remove(cursor);
                else if (work.ScanThrough is { } last)
                    Scan(cursor, work, last);
                else
                    DeliverOne(cursor, work);
            }
        }

        private void Scan(Cursor cursor, CursorWork work, StreamEntryId last)
        {
            List<QueuedEntry> found = [.. _log
                .Where(stored => stored.Entry.Stream == cursor.Subscription.Stream && stored.Id >= work.Next.Entry && stored.Id <= last)
                .Select(static stored => new QueuedEntry(stored.Id, stored.Entry, 100))];
            _table.CompleteScan(cursor, work, found, hasGap: false);
        }

        private void DeliverOne(Cursor cursor, CursorWork work)
        {
            StreamEntryId head = work.Entries[0].Id;
            Assert.True(_log.Exists(stored => stored.Id == head), "An undelivered entry has been trimmed.");
            EventPosition position = head == work.Next.Entry ? work.Next : EventPosition.At(head);
            Queue<EventPosition> undelivered = _undelivered[cursor.Subscription.Stream];
            if (undelivered.TryPeek(out EventPosition due) && position >= due)
                Assert.Equal(undelivered.Dequeue(), position);
            _table.Advance(cursor, work, position.Next());
        }

        private void Save()
        {
            StreamEntryId expired = _table.Segments.GetExpired(DateTimeOffset.UnixEpoch).LastOrDefault().Last;
            foreach ((StreamEntryId id, LogEntry entry) in _log.Where(stored => stored.Id > _trimmer.SweptThrough && stored.Id <= expired))
                _trimmer.Add(id, entry);
            Checkpoint checkpoint = _planner.CreateCheckpoint(_table.TakeSnapshot());
            Assert.InRange(checkpoint.Cursors.Length, 0, 256);
            TrimPlan plan = _trimmer.Plan(checkpoint);
            _log.RemoveAll(stored => stored.Id < plan.Before || plan.Entries.Contains(stored.Id));
            _table.Segments.OnTrimmed(_trimmer.SweptThrough, checkpoint.Watermark, plan.Before);

            // An owner of version 0.4.0 trims up to this mark, and drops the details.
            Assert.DoesNotContain(_log, stored => stored.Id <= checkpoint.Trimmed.Entry);
            _stored = (random.Next(4) == 0 ? checkpoint with { Details = null } : checkpoint).Encode();
        }

        private void Recover()
        {
            _running.Clear();
            var checkpoint = Checkpoint.Decode(new(true, _stored));
            _planner = new CheckpointPlanner(Options, checkpoint, MaxCursorBytes);
            _trimmer = new LogTrimmer(checkpoint.Trimmed.Entry);
            _table = new CursorTable(Options, checkpoint, _subscriptions, siloCrashes: 0);
            while (_table.TakeNewCursor() is { } cursor)
                _running.Add(cursor);
        }
    }
}
