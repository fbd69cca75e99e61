using Grid.Node.Copies;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;

namespace Grid.Silo.Copies;

/// <summary>Reads the placement of this silo's shards and detects changes, so that the rebalance leader does not have to poll.</summary>
/// <remarks>Thread-safe. Every read takes part, so a state that the leader has seen counts as a change even if it was brief.</remarks>
internal sealed class LocalPlacement(CopyHost host, DataMemory memory)
{
    /// <summary>The planner ignores the memory of a silo below this fill.</summary>
    private const double MinRelevantFill = 0.6;

    private const int FillSteps = 40;

    private readonly Lock _lock = new();
    private SiloPlaces _last = new([]);
    private (long LimitBytes, int FillStep) _lastMemory;
    private long _revision;

    /// <summary>The level at the last <see cref="ReadRevision"/>. A report cannot measure it, because that takes locks.</summary>
    public MemoryLevel Memory { get; private set; }

    /// <summary>Returns the placement. Takes the lock of each primary.</summary>
    public SiloPlaces Read() => Note(CopyReports.Places(host, memory));

    /// <summary>Reads the placement and returns a number that increases with every change.</summary>
    /// <remarks>Sizes count only when a shard becomes empty or gets its first data, and in coarse steps when the silo fills up.</remarks>
    public long ReadRevision()
    {
        Note(CopyReports.Places(host));
        bool isAmple = (double)memory.UsedBytes / memory.LimitBytes < MinRelevantFill;
        Memory = LayoutMemory.LevelOf(isAmple ? 0 : (double)memory.MeasureNonEvictableBytes() / memory.GetCapacityBytes());
        lock (_lock)
            return _revision;
    }

    private SiloPlaces Note(SiloPlaces current)
    {
        long limit = memory.LimitBytes;
        (long, int) currentMemory = (limit, (int)(FillSteps * Math.Max((double)memory.UsedBytes / limit, MinRelevantFill)));
        lock (_lock)
        {
            if (!AreSame(current, _last) || currentMemory != _lastMemory)
                _revision++;
            _last = current;
            _lastMemory = currentMemory;
        }

        return current;
    }

    private static bool AreSame(SiloPlaces left, SiloPlaces right) =>
        left.Spares.AsSpan().SequenceEqual(right.Spares)
        && left.Primaries.Count == right.Primaries.Count
        && left.Primaries.Zip(right.Primaries).All(static pair => AreSame(pair.First, pair.Second));

    private static bool AreSame(PrimaryPlace left, PrimaryPlace right) =>
        left.Shard == right.Shard
        && left.Epoch == right.Epoch
        && left.Pinned == right.Pinned
        && (left.DataBytes == 0) == (right.DataBytes == 0)
        && left.InSync.SequenceEqual(right.InSync)
        && left.Linked.SequenceEqual(right.Linked)
        && (left.Wanted ?? []).SequenceEqual(right.Wanted ?? []);
}
