using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Checks the concurrency tokens of the values that commands write, before they can coalesce with other writes.</summary>
internal sealed class TokenGate(ShardStores stores)
{
    /// <summary>A value that its call has not derived from the entry must have the tokens that the key's earlier writes have left.</summary>
    public Obstacle? Check(BackedShard backing, Entry entry)
    {
        if (!backing.Settings.ChecksTokens || entry.IsObserved || !entry.TryGetString(out ReadOnlySpan<byte> value))
            return null;
        entry.DemandStored();

        // The call is evaluated again when it has the key.
        if (stores.Term.Locks.IsPinned(backing.Name, entry.Hash) || entry.StoredState != EntryState.Live)
            return null;
        if (backing.Unsaved.Find(entry.Key, entry.Hash) is { } unsaved)
            return StoreGate.CheckMarked(backing, unsaved, isThrough: true, isLocked: false);
        string? conflict = backing.Settings.Rules!.FindConflict(value, backing.StateOf(entry.Key, entry.Hash).Value);
        return conflict is null ? null : Obstacle.Error($"{StoreErrorCodes.Rejected} {conflict}");
    }

    /// <summary>A participant cannot tell a test of a key's presence from a read of its value, and would skip the tokens.</summary>
    public Obstacle? CheckRemote(Transaction transaction)
    {
        foreach (Entry entry in transaction.Remote is { IsComplete: true } ? transaction.RemoteEntries : [])
        {
            bool isOnlyTested = entry is { IsObserved: false, Change: KeyChangeKind.Set, Read: KeyRead.Present or KeyRead.PresentUntilExpiry };
            if (isOnlyTested && stores.Find(entry.Keyspace) is { Settings.ChecksTokens: true })
                return StoreGate.Unsupported($"keyspace '{entry.Keyspace}' has concurrency tokens, so require the key's version");
        }

        return null;
    }
}
