using Grid.Client;
using Grid.Silo.Grains;

namespace Grid.Silo.Operators;

/// <summary>Merges the silos' reports on backing stores, and derives the warnings for operators.</summary>
internal static class BackingStoreReport
{
    /// <summary>Returns one status for each keyspace, ordered by name, or null if no silo has a store.</summary>
    public static BackingStoreStatus[]? Merge(IEnumerable<SiloAnswer> answers)
    {
        BackingStoreStatus[] merged =
        [
            .. answers.SelectMany(static answer => answer.Copies?.BackingStores ?? [])
                .GroupBy(static store => store.Keyspace, static (_, silos) => silos.Aggregate(static (sum, next) => sum.Combine(next)))
                .OrderBy(static store => store.Keyspace, StringComparer.Ordinal),
        ];
        return merged.Length == 0 ? null : merged;
    }

    public static IEnumerable<string> Warnings(BackingStoreStatus store)
    {
        string name = $"The backing store of keyspace '{store.Keyspace}'";
        if (store.Problem is { } problem)
            yield return $"{name} is not usable: {problem.TrimEnd('.')}.";
        if (store.Refusal is { } refusal)
            yield return $"{name} refuses all writes: {refusal.TrimEnd('.')}.";
        if (store.IsFailing)
        {
            string limit = store.FullShards > 0 ? $" {store.FullShards} shard(s) have reached their limit and reject writes." : "";
            yield return $"{name} is failing, with {store.UnsavedEntries} unsaved entries: {store.LastError?.TrimEnd('.')}.{limit}";
        }

        if (store.SetAsideEntries > 0)
            yield return $"{name} has rejected {store.SetAsideEntries} of the unsaved entries. List them with 'grid store set-aside'.";
    }
}
