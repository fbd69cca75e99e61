using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Tests.Simulation;

/// <summary>
/// A silo's disk, which outlives its incarnations. It stores only the extent of one copy per shard; the oracle has the mutations.
/// </summary>
internal sealed class SimDisk
{
    private readonly SortedDictionary<int, KeptCopy> _kept = [];

    /// <summary>The copies that the operating system has, as far as they differ from those on disk.</summary>
    public SortedDictionary<int, KeptCopy> Unflushed { get; } = [];

    /// <summary>When each incarnation of the silo ended.</summary>
    public Dictionary<string, long> EndedAtMs { get; } = [];

    public IEnumerable<KeptCopy> Copies => _kept.Values;

    public KeptCopy? Find(int shard) => _kept.GetValueOrDefault(shard);

    public KeptCopy? Find(int shard, Guid copyId) => Find(shard) is { } kept && kept.CopyId == copyId ? kept : null;

    /// <summary>Returns the copy that the next process finds if the operating system survives.</summary>
    public KeptCopy? FindWritten(int shard, Guid copyId) =>
        (Unflushed.GetValueOrDefault(shard) ?? Find(shard)) is { } written && written.CopyId == copyId ? written : null;

    public void Put(KeptCopy copy) => _kept[copy.Shard] = copy;

    /// <summary>The copies that were found to be missing data.</summary>
    public HashSet<Guid> CorruptCopies { get; } = [];

    public void Damage(KeptCopy left)
    {
        CorruptCopies.Add(left.CopyId);
        Put(left);
    }

    public void Remove(int shard)
    {
        _kept.Remove(shard);
        Unflushed.Remove(shard);
    }
}

/// <summary>The state of a copy on disk.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="CopyId">The copy's ID, which survives a restart.</param>
/// <param name="Lineage">The lineage of the data.</param>
/// <param name="History">The history of its log.</param>
/// <param name="End">The offset of the last mutation.</param>
/// <param name="EpochSeen">The highest epoch seen.</param>
/// <param name="RecordVersionSeen">The highest shard record version seen.</param>
/// <param name="CommittedSeen">The highest offset known to be committed.</param>
/// <param name="Flaw">The reason that the copy is incomplete, or null if it is intact.</param>
internal sealed record KeptCopy(
    int Shard, Guid CopyId, Guid Lineage, IReadOnlyList<EpochStart> History, long End, long EpochSeen, long RecordVersionSeen, long CommittedSeen, string? Flaw = null)
{
    public LogPosition Position => new(EpochAt(End), End);

    /// <summary>Captures a copy up to an offset of its log.</summary>
    public static KeptCopy Of(ShardCopy copy, long end) => new(
        copy.Shard,
        copy.Name.CopyId,
        copy.Lineage,
        [.. copy.History.Starts.Where(start => start.FirstOffset <= end)],
        end,
        copy.EpochSeen,
        copy.RecordVersionSeen,
        Math.Min(copy.CommittedSeen, end));

    public long EpochAt(long offset) => new ShardHistory(History).EpochAt(offset);

    public bool Holds(LogPosition at) => at.Offset == 0 || (End >= at.Offset && EpochAt(at.Offset) == at.Epoch);

    /// <summary>Returns the offset of the last mutation that this copy shares with a log.</summary>
    public long CommonEnd(IReadOnlyList<EpochStart> history, long end) => End == 0 ? 0 : ShardHistory.CommonEnd(History, End, history, end);

    /// <summary>Returns the copy truncated after an offset.</summary>
    public KeptCopy CutAt(long offset) => this with
    {
        History = [.. History.Where(start => start.FirstOffset <= offset)],
        End = Math.Min(End, offset),
        CommittedSeen = Math.Min(CommittedSeen, offset),
    };
}
