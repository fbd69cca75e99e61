using Grid.Formats.Transactions;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>A transaction, or an operation that waits for one, as the <see cref="LockTable"/> sees it.</summary>
/// <param name="id">Orders owners that started in the same millisecond.</param>
/// <param name="startedMs">The Unix time at which the owner started. It is the same on every shard.</param>
/// <param name="sinceMs">The time on this silo's monotonic clock at which the owner reached this shard.</param>
internal class LockOwner(TransactionId id, long startedMs, long sinceMs)
{
    public TransactionId Id => id;

    public long StartedMs => startedMs;

    public long SinceMs => sinceMs;

    /// <summary>Whether the owner has every key that it has claimed.</summary>
    public bool IsGranted => WaitingClaims == 0;

    /// <summary>Whether the claims are locks, which nobody can take away. Otherwise they are intents, which older owners can take.</summary>
    public bool IsPinned { get; set; }

    /// <summary>Whether <see cref="LockTable.TryTakeGranted"/> is to return the owner once it has its keys.</summary>
    public bool IsParked { get; set; }

    /// <summary>Whether <see cref="LockTable.ClaimForScan"/> has run.</summary>
    public bool HasScanClaims { get; set; }

    /// <summary>Whether the owner has claimed one of the <see cref="ListedPatterns"/> in order to list it.</summary>
    public bool HasListed { get; set; }

    /// <summary>The version of the pages of keys that the owner has fetched, or 0 if it has lost the lock of a pattern since.</summary>
    public ulong PageVersion { get; set; }

    /// <summary>The growth that is reserved while the owner is pinned, or null.</summary>
    public ReservedGrowth? ReservedGrowth { get; set; }

    public int WaitingClaims { get; set; }

    /// <summary>The start of the owner's list of claims.</summary>
    public KeyClaim? Claims { get; set; }

    /// <summary>Whether another owner waits for one of this one's keys, other than to list the same pattern.</summary>
    public bool IsAwaited
    {
        get
        {
            for (KeyClaim? claim = Claims; claim is not null; claim = claim.NextOfOwner)
            {
                for (KeyClaim? younger = claim.NextOfKey; younger is not null; younger = younger.NextOfKey)
                {
                    if (younger is { IsGranted: false, IsListing: false })
                        return true;
                }
            }

            return false;
        }
    }

    public bool IsOlderThan(LockOwner other) =>
        startedMs != other.StartedMs ? startedMs < other.StartedMs
        : id.Home != other.Id.Home ? id.Home < other.Id.Home
        : id.Number < other.Id.Number;
}

/// <summary>Identifies a lock. Keys with the same hash share one, which only makes them wait for each other.</summary>
internal readonly record struct LockKey(string Keyspace, ulong Hash)
{
    /// <summary>Returns the lock that a clear takes.</summary>
    public static LockKey Whole(string keyspace) => new(keyspace, 0);

    /// <summary>Returns the lock that a listing takes. It differs from that of a key with the same bytes.</summary>
    public static LockKey OfPattern(string keyspace, byte[] pattern) => new(keyspace, ~KeyHash.Compute(pattern));

    public override int GetHashCode() => (int)Hash;
}

/// <summary>An owner's place in the queue of a key.</summary>
internal sealed class KeyClaim(LockOwner owner, LockKey key)
{
    public LockOwner Owner => owner;

    public LockKey Key => key;

    public bool IsExclusive { get; set; }

    public bool IsGranted { get; set; }

    /// <summary>Whether the owner is pinned and changes the key.</summary>
    public bool IsWritten { get; set; }

    /// <summary>Whether the lock is one of the <see cref="ListedPatterns"/>, and the owner lists it.</summary>
    public bool IsListing { get; set; }

    /// <summary>The claim of the next younger owner on the same key.</summary>
    public KeyClaim? NextOfKey { get; set; }

    public KeyClaim? NextOfOwner { get; set; }

    public bool ConflictsWith(KeyClaim other) => IsExclusive || other.IsExclusive;
}
