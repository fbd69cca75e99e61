using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Commands.SortedSets;

/// <summary>Copies of distinct members and their scores, so that a result can replace one of its own sources.</summary>
/// <remarks>It uses the transaction's <see cref="Scratch.Buffer"/>.</remarks>
internal sealed class MemberList(CommandContext context)
{
    /// <summary>The size of an element of <see cref="_members"/>.</summary>
    private const int OverheadBytes = 16;

    private readonly PooledBuffer _bytes = context.Transaction.Scratch.Buffer();
    private readonly List<(int Start, int Length, double Score)> _members = [];

    public int Count => _members.Count;

    public ScoredMember this[int index] => new(MemberOf(_members[index]), _members[index].Score);

    /// <exception cref="CommandException">The result is too large to return or to store.</exception>
    public void Add(ScoredMember scored)
    {
        if (_bytes.Length + scored.Member.Length + ((long)Count * OverheadBytes) > Transaction.MaxCreatedBytes)
            throw CommandException.ResultTooLarge();
        _members.Add((_bytes.Length, scored.Member.Length, scored.Score));
        _bytes.Write(scored.Member);
    }

    public void Sort(SortedSetOrder order) => _members.Sort((left, right) =>
        order == SortedSetOrder.Score && left.Score != right.Score
            ? left.Score.CompareTo(right.Score)
            : MemberOf(left).SequenceCompareTo(MemberOf(right)));

    /// <summary>Replaces an entry of any type with a set. The members must have been added in ascending order.</summary>
    public void StoreAsSet(Entry destination)
    {
        destination.Delete();
        for (int i = 0; i < Count; i++)
            destination.FindOrCreate(EntryType.Set).Insert(i, this[i].Member, []);
    }

    /// <summary>Replaces an entry of any type with a sorted set.</summary>
    public void StoreAsSortedSet(Entry destination)
    {
        destination.Delete();
        if (Count == 0)
            return;
        SortedSet set = new(destination.FindOrCreate(EntryType.SortedSet), context);
        foreach (SortedSetOrder order in (ReadOnlySpan<SortedSetOrder>)[SortedSetOrder.Member, SortedSetOrder.Score])
        {
            Sort(order);
            for (int i = 0; i < Count; i++)
                set.Append(order, this[i]);
        }
    }

    private ReadOnlySpan<byte> MemberOf((int Start, int Length, double Score) member) => _bytes.Span.Slice(member.Start, member.Length);
}
