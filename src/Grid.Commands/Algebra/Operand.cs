using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;

namespace Grid.Commands.Algebra;

/// <summary>A set or a sorted set as the input of a set operation. The members of a set have a score of 1.</summary>
internal sealed class Operand
{
    private readonly Collection? _set;
    private readonly SortedSet _sorted;

    /// <exception cref="CommandException">The key has a type that is not allowed.</exception>
    public Operand(CommandContext context, ReadOnlySpan<byte> key, bool allowsSorted)
    {
        Entry entry = context.Open(key);
        bool isSorted = allowsSorted && entry.Type == EntryType.SortedSet;
        _set = isSorted ? null : entry.Find(EntryType.Set);
        _sorted = new SortedSet(isSorted ? entry.Find(EntryType.SortedSet) : null, context);
    }

    public long Count => _set?.Count ?? _sorted.Count;

    /// <summary>The factor for the scores.</summary>
    public double Weight { get; set; } = 1;

    /// <summary>Whether every member has a score of 1, as in a set.</summary>
    public bool IgnoresScores { get; set; }

    /// <summary>Returns the member at a rank in member order, with its weighted score.</summary>
    /// <param name="rank">The rank.</param>
    /// <param name="undefinedScore">The score if the product of zero and infinity leaves it undefined.</param>
    public ScoredMember At(long rank, double undefinedScore = 0)
    {
        ScoredMember scored = _set is null ? _sorted.At(SortedSetOrder.Member, rank) : new ScoredMember(_set[rank].Key, 1);
        double weighted = IgnoresScores ? Weight : scored.Score * Weight;
        return new ScoredMember(scored.Member, double.IsNaN(weighted) ? undefinedScore : weighted);
    }

    /// <summary>Announces a read of all members. See <see cref="Collection.DemandFirst"/>.</summary>
    public bool DemandMembers() => _set?.DemandFirst(Count) ?? _sorted.DemandMembers();

    public bool Find(ReadOnlySpan<byte> member, out long rank) => _set is null ? _sorted.Find(member, out rank) : _set.Find(member, out rank);
}
