using Grid.Commands.Transactions;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;

namespace Grid.Replication.Stores;

/// <summary>Keeps jobs and events out of transactions that write a row behind.</summary>
internal static class MessageGate
{
    /// <summary>
    /// Refuses a call whose job or event could be delivered before its row is committed, or although the row is rejected.
    /// </summary>
    public static Obstacle? Check(ShardStores stores, Transaction transaction, BackedShard? through)
    {
        BackedShard? behind = null;
        bool hasMessage = false;
        foreach (Entry entry in transaction.Entries)
            Note(entry);
        foreach (Entry entry in transaction.RemoteEntries)
            Note(entry);
        return behind is null || !hasMessage ? null : StoreGate.Unsupported(
            $"keyspace '{behind.Name}' is write-behind, so a job or event of the same transaction could run before its row is committed. "
            + "Use write-through, enqueue after FlushAsync, or save with EF Core and cache with AddGridEntityCache");

        void Note(Entry entry)
        {
            if (!entry.IsChanged || entry.HasOnlyNewExpiry)
                return;
            hasMessage |= entry.Keyspace.StartsWith("grid-queue:", StringComparison.Ordinal)
                || entry.Keyspace.StartsWith("orleans:streams:", StringComparison.Ordinal);
            if (stores.Find(entry.Keyspace) is { Settings: { Mode: StoreMode.WriteBehind, Rules: not null } } backing && backing != through)
                behind = backing;
        }
    }
}
