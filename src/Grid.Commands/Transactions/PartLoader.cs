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
                ? transaction.OpenForPeer(key.Keyspace, key.Key, ignoresExpiry: check == PartCheck.None || part.Read == KeyRead.Present)
                : null;
            if (conflict is null || !IsAsRead(transaction, conflict, part.Read, part.Version, check))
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

    private static bool IsAsRead(Transaction transaction, Entry entry, KeyRead read, ulong version, PartCheck check) => read switch
    {
        _ when KeyPage.IsPage(entry.Keyspace) => KeyPage.Validate(transaction, version),
        _ when check == PartCheck.None => true,
        KeyRead.None => true,
        KeyRead.Present => entry.Version == version && !IsSeenExpired(transaction, entry),
        KeyRead.Absent when check == PartCheck.Locking => !entry.Exists,

        // The reply may have given the version to a client, so other fetches must not displace it.
        KeyRead.WatchedAbsent => entry.HasVersion(version) && entry.Watch() == version,
        _ => entry.HasVersion(version),
    };

    /// <summary>
    /// An entry that has expired since its fetch is still valid, or a call on many expiring keys would never finish. The call then precedes
    /// the expiry, so no other call may have seen that. Any other read of the key than a fetch would have deleted the entry.
    /// </summary>
    private static bool IsSeenExpired(Transaction transaction, Entry entry) =>
        entry.StoredExpiry != 0 && entry.StoredExpiry <= transaction.ClockMs
        && transaction.AbsentKeys.VersionOf(entry.Keyspace, entry.Key, entry.Hash) != 0;
}
