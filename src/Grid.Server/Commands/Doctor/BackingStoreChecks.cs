using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Commands.BackingStores;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks that the writes to keyspaces with a backing store reach their database.</summary>
internal static class BackingStoreChecks
{
    /// <summary>The age from which unsaved entries and past errors are reported. The alerts use the same.</summary>
    private static readonly TimeSpan Window = TimeSpan.FromMinutes(5);

    public static void Check(ClusterStatus status, DateTimeOffset now, Findings findings)
    {
        IReadOnlyList<BackingStoreStatus> stores = status.BackingStores ?? [];
        foreach (BackingStoreStatus store in stores)
            Check(store, now, findings);
        bool writesBehind = stores.Any(static store => store is { Mode: BackingStoreMode.WriteBehind, Problem: null });
        if (writesBehind && status.Silos.Any(static silo => silo is { UnsavedEntries: not null, Disk: null }))
        {
            findings.Warn("backing.memory", "Unsaved entries are kept only in memory, so they are lost if all silos stop at once.",
                "Set Grid:DataDirectory, or run 'grid store flush' before you stop the cluster.");
        }
    }

    private static void Check(BackingStoreStatus store, DateTimeOffset now, Findings findings)
    {
        string name = $"The backing store of keyspace '{store.Keyspace}'";
        string unsaved = $"{Amounts.Count(store.UnsavedEntries)} entries are unsaved, for up to {Amounts.Seconds(store.OldestUnsavedAge)}";
        string error = BackingStoreView.Line(store.LastError ?? "").TrimEnd('.');
        if (store.Problem?.TrimEnd('.') is { } problem)
            findings.Error("backing.configuration", $"{name} is not usable: {problem}.", "Register the same store in every silo.");
        else if (store.Refusal?.TrimEnd('.') is { } refusal)
            findings.Error("backing.configuration", $"{name} refuses all writes: {refusal}.", "Correct the store's context, and redeploy.");
        if (store.IsFailing)
        {
            string limit = store.FullShards > 0 ? $", and {store.FullShards} shard(s) reject writes" : "";
            findings.Error("backing.failing", $"{name} is failing. {unsaved}{limit}. The last error: {error}.",
                "Repair the database or the connection to it. Grid keeps the entries and retries.");
        }
        else if (store.FullShards > 0 || store.OldestUnsavedAge > Window)
        {
            findings.Warn("backing.behind", $"{name} is behind. {unsaved}.",
                "Give the database more capacity, or raise MaxConcurrency or MaxBatchSize. A long WriteDelay also causes this.");
        }
        else if (now - store.LastErrorAt < Window && store.SetAsideEntries == 0)
        {
            findings.Warn("backing.errors", $"{name} failed in the last {Window.TotalMinutes} minutes: {error}.",
                "Check the database. While it fails, so do misses and writes through.");
        }

        if (store.SetAsideEntries > 0)
        {
            findings.Error("backing.setaside", $"{name} has rejected {Amounts.Count(store.SetAsideEntries)} of the unsaved entries.",
                $"List them with 'grid store set-aside {store.Keyspace}'. Write valid values, fix the table, or discard them.");
        }
    }
}
