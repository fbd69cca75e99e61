using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Grid.Formats.Operations;

/// <summary>The number in the result for each keyspace of a <see cref="CacheLeaseRequest"/>.</summary>
internal enum CacheAccess
{
    /// <summary>The holder may cache the keyspace.</summary>
    Leased = 3,

    /// <summary>The keyspace does not have the setting, or is closed for now.</summary>
    NotLeased = 4,

    /// <summary>The holder's user lacks the permission.</summary>
    Denied = 5,
}

/// <summary>The constants and hashes that a primary and the holders of its cache leases share.</summary>
/// <remarks>See src/docs/internals/near-cache.md for the protocol, and src/docs/reference/formats.md for the layouts.</remarks>
internal static class CacheLease
{
    /// <summary>The number of slots in which a primary tracks the keys of its holders.</summary>
    public const int Slots = 1 << 14;

    /// <summary>The invalidation of all of a holder's keys in the shard.</summary>
    public const ushort AllSlots = ushort.MaxValue;

    /// <summary>The maximum number of keyspaces in a request.</summary>
    public const int MaxKeyspaces = 64;

    /// <summary>The longest time for which a holder can answer reads without hearing from the primary.</summary>
    public const int MaxDurationMs = 750;

    /// <summary>The number in the result of a get whose keyspace can be cached, unless the primary has marked the key.</summary>
    public const long Offer = 2;

    /// <summary>The flags of the polls for changes that form a request.</summary>
    public const OperationFlags RequestFlags = OperationFlags.ForCache | OperationFlags.WithEvents | OperationFlags.WithoutWait;

    /// <summary>Such a poll has no position, so it reveals no keys wherever it is answered as a poll.</summary>
    public static bool IsRequest(in Operation operation) => operation is { Kind: OperationKind.Changes, Flags: RequestFlags, Cursor: 0 };

    /// <summary>Returns whether an operation is a get or a peek whose result its client wants to cache.</summary>
    public static bool IsFill(in Operation operation) =>
        operation is { Kind: OperationKind.Get or OperationKind.Peek, Flags: OperationFlags.ForCache };

    /// <summary>Returns the seed for the hashes of a keyspace's keys, given that of the primary's term.</summary>
    public static long SeedOf(string keyspace, long termSeed) =>
        (long)XxHash3.HashToUInt64(MemoryMarshal.AsBytes(keyspace.AsSpan()), termSeed);

    public static ushort SlotOf(ReadOnlySpan<byte> key, long seed) => (ushort)(XxHash3.HashToUInt64(key, seed) % Slots);
}

/// <summary>The primary's confirmation that it will invalidate a key, in the number of a fill's result.</summary>
/// <param name="Session">The holder's session, or 0 if the key is not marked.</param>
/// <param name="WallAheadMs">How far the result's expiry is ahead of the primary's expiry clock.</param>
internal readonly record struct CacheMark(int Session, int WallAheadMs)
{
    public long Number => ((long)Session << 32) | (uint)WallAheadMs;

    public static CacheMark Of(long number) => new((int)(number >> 32), (int)number);
}
