using Grid.Commands.SortedSets;

namespace Grid.Commands.Algebra;

internal enum SetOperator
{
    Union,
    Intersection,
    Difference,
}

/// <summary>How the scores of a member in several operands are combined.</summary>
internal enum Aggregate
{
    Sum,
    Min,
    Max,

    /// <summary>The sum of the weights of the operands that have the member.</summary>
    Count,
}

/// <summary>Computes a union, an intersection or a difference. The members of a result are in ascending order.</summary>
internal sealed class SetOperation(CommandContext context, Operand[] operands, Aggregate aggregate = Aggregate.Sum)
{
    /// <summary>The number of members beyond its limit that a count looks up after its first miss.</summary>
    private const int MinGuessedMembers = 128;

    private long Misses => context.Transaction.Remote?.Misses ?? 0;

    public MemberList Evaluate(SetOperator kind)
    {
        MemberList result = new(context);
        if (kind == SetOperator.Union)
            Unite(result);
        else if (kind == SetOperator.Intersection)
            Intersect(result, long.MaxValue);
        else
            Subtract(result);
        return result;
    }

    /// <summary>Returns the size of the intersection, up to a limit unless that is 0.</summary>
    public long CountIntersection(long limit) => Intersect(result: null, limit == 0 ? long.MaxValue : limit);

    /// <summary>Merges the operands. Scores are combined from the smallest operand to the largest, which determines the rounding.</summary>
    private void Unite(MemberList result)
    {
        Operand[] sources = [.. operands.Where(static operand => operand.Count > 0).OrderBy(static operand => operand.Count)];
        long members = sources.Sum(static source => source.Count);
        context.Transaction.Spend(members * (1 + int.Log2(sources.Length)));
        bool areFetched = true;
        foreach (Operand source in sources)
            areFetched &= source.DemandMembers();
        if (!areFetched || sources.Length == 0)
            return;

        // Operands can overlap, so their total can far exceed the result.
        result.Reserve(Math.Min(members, 2 * sources[^1].Count));
        long[] ranks = new long[sources.Length];
        PriorityQueue<int, int> next = new(Comparer<int>.Create((left, right) =>
            sources[left].At(ranks[left]).Member.SequenceCompareTo(sources[right].At(ranks[right]).Member) is not 0 and var order
                ? order
                : left - right));
        for (int i = 0; i < sources.Length; i++)
            next.Enqueue(i, i);
        while (next.Count > 0)
        {
            ScoredMember first = Take();
            double score = first.Score;
            while (next.TryPeek(out int source, out _) && sources[source].At(ranks[source]).Member.SequenceEqual(first.Member))
                score = Combine(score, Take().Score);
            result.Add(new ScoredMember(first.Member, score));
        }

        ScoredMember Take()
        {
            int source = next.Dequeue();
            ScoredMember taken = sources[source].At(ranks[source]++);
            if (ranks[source] < sources[source].Count)
                next.Enqueue(source, source);
            return taken;
        }
    }

    /// <summary>Looks up the members of the smallest operand in the others.</summary>
    /// <remarks>
    /// A guess never matches, so a void evaluation would not reach the limit, and would fetch every member. It therefore ends at about four
    /// times the rank of its first miss.
    /// </remarks>
    private long Intersect(MemberList? result, long limit)
    {
        Operand[] sources = [.. operands.OrderBy(static operand => operand.Count)];
        long count = 0;
        long end = sources[0].Count;
        long earlierMisses = Misses;
        for (long rank = 0; rank < end && count < limit; rank++)
        {
            if (limit < end && Misses != earlierMisses)
                end = Math.Min(end, (4 * rank) + limit + MinGuessedMembers);
            context.Transaction.Spend(1);
            ScoredMember candidate = sources[0].At(rank);
            (double score, int matched) = (candidate.Score, 1);
            for (; matched < sources.Length && Find(sources[matched], candidate.Member, out long found); matched++)
                score = Combine(score, sources[matched].At(found, undefinedScore: double.NaN).Score);
            if (matched < sources.Length)
                continue;
            result?.Add(new ScoredMember(candidate.Member, score));
            count++;
        }

        return count;
    }

    private void Subtract(MemberList result)
    {
        context.Transaction.Spend(operands[0].Count);
        for (long rank = 0; rank < operands[0].Count; rank++)
        {
            ScoredMember candidate = operands[0].At(rank);
            int other = 1;
            while (other < operands.Length && !Find(operands[other], candidate.Member, out _))
                other++;
            if (other == operands.Length)
                result.Add(candidate);
        }
    }

    private bool Find(Operand operand, ReadOnlySpan<byte> member, out long rank)
    {
        context.Transaction.Spend(SortedSet.StepsPerSearch);
        return operand.Find(member, out rank);
    }

    /// <summary>As in Redis, an undefined score of an intersection's later operand resets a sum, and leaves a minimum or maximum.</summary>
    private double Combine(double left, double right) => aggregate switch
    {
        Aggregate.Min => double.MinNumber(left, right),
        Aggregate.Max => double.MaxNumber(left, right),
        _ => double.IsNaN(left + right) ? 0 : left + right,
    };
}
