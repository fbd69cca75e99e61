using System.IO.Hashing;

namespace Grid.Caching;

/// <summary>The headers of recently read entries. With one of them, a refresh needs only the entry's version and expiry time.</summary>
/// <remarks>Thread-safe. Each key has one slot, which it shares with other keys.</remarks>
internal sealed class KnownExpiries
{
    private const int Slots = 8192;

    /// <summary>The copies of an entry report its expiry time on their own clocks.</summary>
    private static readonly TimeSpan MaxClockDifference = TimeSpan.FromSeconds(1);

    private readonly Known?[] _known = new Known?[Slots];

    /// <summary>Returns the header of one version of an entry, or null if it is not known.</summary>
    public EntryExpiry? Find(ReadOnlySpan<byte> key, ulong version, DateTimeOffset expiresAt) =>
        Find(XxHash3.HashToUInt64(key), version, expiresAt);

    /// <summary>Records the header of one version of an entry.</summary>
    public void Add(ReadOnlySpan<byte> key, ulong version, DateTimeOffset expiresAt, EntryExpiry expiry)
    {
        ulong hash = XxHash3.HashToUInt64(key);
        if (Find(hash, version, expiresAt) != expiry)
            Volatile.Write(ref _known[hash % Slots], new Known(hash, version, expiresAt, expiry));
    }

    /// <summary>The expiry time must match too, because a cluster that is created again repeats its versions.</summary>
    private EntryExpiry? Find(ulong hash, ulong version, DateTimeOffset expiresAt) =>
        Volatile.Read(ref _known[hash % Slots]) is { } known && known.KeyHash == hash && known.Version == version
            && (known.ExpiresAt - expiresAt).Duration() < MaxClockDifference
            ? known.Expiry
            : null;

    private sealed record Known(ulong KeyHash, ulong Version, DateTimeOffset ExpiresAt, EntryExpiry Expiry);
}
