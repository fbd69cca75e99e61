using System.Runtime.InteropServices;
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
    private readonly List<Member> _members = [];

    /// <summary>Whether the members were added in ascending order, so that their positions in <see cref="_bytes"/> order them.</summary>
    private bool _wereAddedInOrder = true;

    public int Count => _members.Count;

    public ScoredMember this[int index] => new(MemberOf(_members[index]), _members[index].Score);

    /// <summary>Allocates the capacity for up to this many members at once, instead of growing step by step.</summary>
    public void Reserve(long members) => _members.EnsureCapacity((int)Math.Min(members, Transaction.MaxCreatedBytes / OverheadBytes));

    /// <exception cref="CommandException">The result is too large to return or to store.</exception>
    public void Add(ScoredMember scored)
    {
        if (_bytes.Length + scored.Member.Length + ((long)Count * OverheadBytes) > Transaction.MaxCreatedBytes)
            throw CommandException.ResultTooLarge();
        _wereAddedInOrder &= Count == 0 || MemberOf(_members[^1]).SequenceCompareTo(scored.Member) < 0;
        _members.Add(new Member(_bytes.Length, scored.Member.Length, scored.Score));
        _bytes.Write(scored.Member);
    }

    public void SortByScore()
    {
        if (_wereAddedInOrder)
            CollectionsMarshal.AsSpan(_members).Sort();
        else
            _members.Sort((left, right) => left.Score != right.Score ? left.Score.CompareTo(right.Score) : CompareMembers(left, right));
    }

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
        if (!_wereAddedInOrder)
            _members.Sort(CompareMembers);
        for (int i = 0; i < Count; i++)
            set.Append(SortedSetOrder.Member, this[i]);
        SortByScore();
        for (int i = 0; i < Count; i++)
            set.Append(SortedSetOrder.Score, this[i]);
    }

    private int CompareMembers(Member left, Member right) => MemberOf(left).SequenceCompareTo(MemberOf(right));

    private ReadOnlySpan<byte> MemberOf(Member member) => _bytes.Span.Slice(member.Start, member.Length);

    /// <summary>A member's place in <see cref="_bytes"/>. Members compare by score, and then in the order in which they were added.</summary>
    private readonly record struct Member(int Start, int Length, double Score) : IComparable<Member>
    {
        public int CompareTo(Member other) => Score != other.Score ? Score.CompareTo(other.Score)
            : Start != other.Start ? Start - other.Start
            : Length - other.Length;
    }
}
