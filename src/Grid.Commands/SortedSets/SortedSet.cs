using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.SortedSets;

/// <summary>One of the two orders in which a sorted set is stored.</summary>
internal enum SortedSetOrder
{
    /// <summary>By score, and then by member.</summary>
    Score,

    Member,
}

/// <summary>Consecutive members of a sorted set.</summary>
internal readonly record struct MemberRange(SortedSetOrder Order, long First, long Count);

/// <summary>A member and its score. The span is valid as long as the item's.</summary>
internal readonly ref struct ScoredMember(ReadOnlySpan<byte> member, double score)
{
    public ReadOnlySpan<byte> Member { get; } = member;

    public double Score { get; } = score;

    /// <summary>Starts an array of members. With scores, RESP3 has an array for each pair, and RESP2 has one flat array.</summary>
    public static void BeginArray(RespWriter reply, long count, bool withScores) =>
        reply.Array(withScores && !reply.IsResp3 ? 2 * count : count);

    /// <summary>Writes an element of the array that <see cref="BeginArray"/> started.</summary>
    public void WriteElement(RespWriter reply, bool withScores)
    {
        if (withScores && reply.IsResp3)
            reply.Array(2);
        reply.Bulk(Member);
        if (withScores)
            reply.Double(Score);
    }
}

/// <summary>A collection in the <see cref="SortedSetLayout"/>, addressed by member and score. Each change reads before it writes.</summary>
/// <param name="items">The collection, or null for a key that does not exist, which reads as empty.</param>
/// <param name="context">Provides the memory in which item keys are built.</param>
internal readonly struct SortedSet(Collection? items, CommandContext context) : IKeySearch
{
    /// <summary>The cost of finding an item in a tree, in the steps of <see cref="Transaction.Spend"/>.</summary>
    public const int StepsPerSearch = 4;

    /// <summary>The number of members.</summary>
    public long Count => items is null ? 0 : items.Count / 2;

    /// <exception cref="CommandException">The key has another type.</exception>
    public static SortedSet Open(CommandContext context, ReadOnlySpan<byte> key) =>
        new(context.Open(key).Find(EntryType.SortedSet), context);

    public ScoredMember At(SortedSetOrder order, long rank)
    {
        ReadOnlySpan<byte> member = items!.MemberAt(StartOf(order) + rank, out double score);
        return new ScoredMember(member, score);
    }

    /// <summary>Announces a read of all members in member order. See <see cref="Collection.DemandFirst"/>.</summary>
    public bool DemandMembers() => items?.DemandFirst(Count) ?? true;

    /// <summary>Returns whether a member exists.</summary>
    /// <param name="member">The member.</param>
    /// <param name="memberRank">The number of lower members.</param>
    public bool Find(ReadOnlySpan<byte> member, out long memberRank)
    {
        memberRank = 0;
        return items is not null && items.Find(MemberKey(member), out memberRank);
    }

    /// <summary>Returns the score of the member at the rank that <see cref="Find"/> returned.</summary>
    public double ScoreAt(long memberRank) => items!.ScoreAt(memberRank);

    public double? ScoreOf(ReadOnlySpan<byte> member) => Find(member, out long rank) ? ScoreAt(rank) : null;

    /// <summary>Returns the number of members that precede a score and member in score order.</summary>
    public long RankOf(double score, ReadOnlySpan<byte> member)
    {
        if (items is null)
            return 0;
        items.Find(ScoreKey(score, member), out long rank);
        return rank - Count;
    }

    /// <summary>Adds a member at the rank that <see cref="Find"/> returned.</summary>
    public void Add(long memberRank, ReadOnlySpan<byte> member, double score)
    {
        ReadOnlySpan<byte> key = ScoreKey(score, member);
        items!.Find(key, out long rank);
        items.Insert(rank, key, []);
        items.Insert(memberRank, MemberKey(member), SortedSetLayout.WriteScore(stackalloc byte[SortedSetLayout.ScoreBytes], score));
    }

    /// <summary>Adds the members of a command that has many, up to the first that exists or repeats. Returns their number.</summary>
    /// <remarks>
    /// <see cref="Add"/> writes a member's two items together, so the next searches need a draft. This method finds all ranks first and then
    /// writes each order in one pass, which halves the time of a large command.
    /// </remarks>
    /// <param name="pairs">Valid scores, each followed by its member.</param>
    public int AddLeading(CommandArguments pairs)
    {
        if (context.Transaction.Scratch.NewKeys(pairs.Count / 2) is not { } keys)
            return 0;
        CommandArguments members = pairs.From(1);
        ReadOnlySpan<int> memberOrder = keys.Collect(this, members, pairs.Count / 2, stride: 2);
        Span<NewScore> scores = MemoryMarshal.Cast<byte, NewScore>(
            context.Transaction.Scratch.Filled(memberOrder.Length * Unsafe.SizeOf<NewScore>(), 0));
        for (int position = 0; position < scores.Length; position++)
        {
            int index = 2 * memberOrder[position];
            double score = pairs.Float(index);
            items!.Find(ScoreKey(score, members[index]), out long rank);
            scores[position] = new NewScore(score, position, rank);
        }

        int inserted = 0;
        Span<byte> value = stackalloc byte[SortedSetLayout.ScoreBytes];
        foreach (int key in memberOrder)
        {
            SortedSetLayout.WriteScore(value, scores[inserted].Score);
            items!.Insert(keys.RankOf(key) + inserted++, MemberKey(members[2 * key]), value);
        }

        scores.Sort();
        foreach (NewScore added in scores)
            items!.Insert(added.Rank + inserted++, ScoreKey(added.Score, members[2 * memberOrder[added.Position]]), []);
        return scores.Length;
    }

    /// <summary>Gives the member at the rank that <see cref="Find"/> returned a different score.</summary>
    public void Update(long memberRank, ReadOnlySpan<byte> member, double oldScore, double score)
    {
        items!.Find(ScoreKey(oldScore, member), out long oldRank);
        ReadOnlySpan<byte> key = ScoreKey(score, member);
        items.Find(key, out long rank);
        items.RemoveRange(oldRank, 1);
        items.Insert(rank > oldRank ? rank - 1 : rank, key, []);
        items.Replace(memberRank, SortedSetLayout.WriteScore(stackalloc byte[SortedSetLayout.ScoreBytes], score));
    }

    /// <summary>Removes some members, which can repeat, and returns how many there were.</summary>
    public long Remove(CommandArguments members)
    {
        PooledList<long> ranks = context.Transaction.Scratch.Ranks();
        for (int i = 0; i < members.Count; i++)
        {
            if (!Find(members[i], out long rank))
                continue;
            ranks.Add(rank);
            ranks.Add(Count + RankOf(ScoreAt(rank), members[i]));
        }

        long before = Count;
        items?.RemoveAll(ranks.Span);
        return before - Count;
    }

    public void Remove(MemberRange range)
    {
        if (range.Count == Count)
        {
            items?.RemoveRange(0, items.Count);
            return;
        }

        // The range is contiguous in one order. Its members are scattered in the other.
        context.Transaction.Spend(range.Count * StepsPerSearch);
        PooledList<long> ranks = context.Transaction.Scratch.Ranks();
        for (long rank = range.First; rank < range.First + range.Count; rank++)
        {
            ScoredMember scored = At(range.Order, rank);
            bool isByScore = range.Order == SortedSetOrder.Score;
            items!.Find(isByScore ? MemberKey(scored.Member) : ScoreKey(scored.Score, scored.Member), out long other);
            ranks.Add(other);
            ranks.Add(StartOf(range.Order) + rank);
        }

        items!.RemoveAll(ranks.Span);
    }

    /// <summary>Appends one of a member's two items to a new set. Append all in member order, and then all in score order.</summary>
    public void Append(SortedSetOrder order, ScoredMember scored)
    {
        Span<byte> value = stackalloc byte[SortedSetLayout.ScoreBytes];
        if (order == SortedSetOrder.Score)
            items!.Insert(items.Count, ScoreKey(scored.Score, scored.Member), []);
        else
            items!.Insert(items.Count, MemberKey(scored.Member), SortedSetLayout.WriteScore(value, scored.Score));
    }

    private long StartOf(SortedSetOrder order) => order == SortedSetOrder.Score ? Count : 0;

    private ReadOnlySpan<byte> MemberKey(scoped ReadOnlySpan<byte> member) =>
        SortedSetLayout.MemberKey(context.Transaction.Scratch.Key(SortedSetLayout.MemberPrefixBytes + member.Length), member);

    private ReadOnlySpan<byte> ScoreKey(double score, scoped ReadOnlySpan<byte> member) =>
        SortedSetLayout.ScoreKey(context.Transaction.Scratch.Key(SortedSetLayout.ScorePrefixBytes + member.Length), score, member);

    /// <summary>The score item of a new member.</summary>
    /// <param name="Score">The score.</param>
    /// <param name="Position">The member's index among the new ones in member order, which orders equal scores.</param>
    /// <param name="Rank">The item's rank before any insertion.</param>
    private readonly record struct NewScore(double Score, int Position, long Rank) : IComparable<NewScore>
    {
        public int CompareTo(NewScore other) => Score == other.Score ? Position - other.Position : Score < other.Score ? -1 : 1;
    }
}
