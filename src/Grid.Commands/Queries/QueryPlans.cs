using Grid.Formats.Queries;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>The items of one shard's index that a plan selects.</summary>
internal readonly record struct IndexRange(SecondaryIndex Index, IndexPlan Plan, Ranks Items);

/// <summary>Keeps a query's plan for each index, so that it is made once for all shards and slices. Not thread-safe.</summary>
internal sealed class QueryPlans(Query query)
{
    private const int MaxPlans = 64;

    /// <summary>An index is not used if more of its unreadable entries than this would have to be checked.</summary>
    private const int MaxUnreadableChecks = 256;

    private readonly List<(IndexDefinition Definition, ulong Rules, IndexPlan? Plan)> _plans = [];

    /// <summary>Returns the range of an index that has every entry that the query would return or fail on, or null.</summary>
    public IndexRange? RangeOf(SecondaryIndex index) => index.IsReady && PlanOf(index) is { } plan && !MayConsiderUnreadable(index)
        ? new IndexRange(index, plan, plan.IsFixed && !index.MayContain(plan.Prefix) ? default : new Ranks(index, plan.Keys))
        : null;

    private IndexPlan? PlanOf(SecondaryIndex index)
    {
        foreach ((IndexDefinition definition, ulong rules, IndexPlan? plan) in _plans)
        {
            if (ReferenceEquals(definition, index.Definition) && rules == index.Rules)
                return plan;
        }

        if (_plans.Count == MaxPlans)
            _plans.Clear();
        _plans.Add((index.Definition, index.Rules, IndexPlan.For(query, index)));
        return _plans[^1].Plan;
    }

    private bool MayConsiderUnreadable(SecondaryIndex index)
    {
        if (!index.HasUnreadableEntries)
            return false;
        Ranks unreadable = new(index, new KeyRanges(KeyRanges.StartingWith(IndexItems.UnreadablePrefix(query.KeySuffix))));
        for (long rank = unreadable.Next(-1); rank >= 0; rank = unreadable.Next(rank))
        {
            if (unreadable.Count > MaxUnreadableChecks || query.Considers(index.Read().At(rank).Value))
                return true;
        }

        return false;
    }
}
