using Grid.Formats.Binary;

namespace Grid.Commands.Transactions;

/// <summary>How the reads of a part are validated.</summary>
internal enum PartCheck
{
    /// <summary>Not at all, because the keys have been locked since they were. Expiry and routing are ignored.</summary>
    None,

    /// <summary>The keys stay locked until the call commits, so it is enough that they are now as the call read them.</summary>
    Locking,

    /// <summary>The keys must not have changed at any time since the fetch, which proves that all reads were true at one moment.</summary>
    Unlocked,
}

/// <summary>Puts a <see cref="TransactionPart"/> into a transaction of its shard, as if commands had run there.</summary>
internal static class PartLoader
{
    /// <summary>Opens and validates the keys, installs the changes, and ends the evaluation.</summary>
    /// <param name="transaction">A transaction that has begun and has no entries.</param>
    /// <param name="bytes">The part.</param>
    /// <param name="check">The validation.</param>
    /// <param name="conflict">The first entry that has changed. It is null if a key does not belong to the shard.</param>
    /// <returns>Whether the part is valid. Otherwise the transaction has no changes.</returns>
    /// <exception cref="MalformedException">The part is corrupt.</exception>
    public static bool TryLoad(Transaction transaction, ReadOnlySpan<byte> bytes, PartCheck check, out Entry? conflict)
    {
        transaction.EndEvaluation();
        TransactionPart part = new(bytes);
        while (part.MoveNext())
        {
            PartKey key = part.Current;
            conflict = check == PartCheck.None || transaction.Owns(key.Keyspace, key.Key)
                ? transaction.OpenForPeer(key.Keyspace, key.Key, ignoresExpiry: check == PartCheck.None)
                : null;
            if (conflict is null || !(KeyPage.IsPage(key.Keyspace) ? KeyPage.Validate(transaction, part.Version) : IsAsRead(conflict, part.Read, part.Version, check)))
            {
                transaction.Rollback();
                return false;
            }

            if (key.IsWritten)
                conflict.ImportChange(part.Change);
        }

        while (part.TryReadMove(out (int Source, int Destination, long Expiry) move))
            transaction.AddMove(transaction.Entries[move.Source], transaction.Entries[move.Destination], move.Expiry);
        conflict = null;
        return true;
    }

    private static bool IsAsRead(Entry entry, KeyRead read, ulong version, PartCheck check) =>
        check == PartCheck.None || read == KeyRead.None
        || (read == KeyRead.Absent && check == PartCheck.Locking ? !entry.Exists : entry.HasVersion(version));
}
