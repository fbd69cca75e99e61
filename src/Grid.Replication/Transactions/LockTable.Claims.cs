namespace Grid.Replication.Transactions;

/// <content>Questions about the claims on one key.</content>
internal sealed partial class LockTable
{
    public bool IsClaimed(string keyspace, ulong hash) => IsInUse && _queues.ContainsKey(new LockKey(keyspace, hash));

    /// <summary>Returns whether a transaction relies on a key staying as it is.</summary>
    public bool IsPinned(string keyspace, ulong hash) => HasClaim(keyspace, hash, 0, static (owner, _) => owner.IsPinned);

    /// <summary>Returns the owners that hold a key or wait for it, oldest first.</summary>
    public IEnumerable<LockOwner> OwnersOf(string keyspace, ulong hash)
    {
        for (KeyClaim? claim = _queues.GetValueOrDefault(new LockKey(keyspace, hash)); claim is not null; claim = claim.NextOfKey)
            yield return claim.Owner;
    }

    /// <summary>Returns whether an owner that matches holds a key or waits for it.</summary>
    public bool HasClaim<T>(string keyspace, ulong hash, T state, Func<LockOwner, T, bool> matches)
    {
        KeyClaim? claim = IsInUse ? _queues.GetValueOrDefault(new LockKey(keyspace, hash)) : null;
        while (claim is not null && !matches(claim.Owner, state))
            claim = claim.NextOfKey;
        return claim is not null;
    }
}
