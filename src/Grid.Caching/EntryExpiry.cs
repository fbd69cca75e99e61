using System.Buffers.Binary;
using Grid.Client;
using Microsoft.Extensions.Caching.Distributed;

namespace Grid.Caching;

/// <summary>The expiry of a distributed cache entry. It is stored before the value, so that any reader can extend the entry.</summary>
/// <param name="WindowMs">The sliding window in milliseconds; 0 if there is none, or if the entry reaches its end without a read.</param>
/// <param name="EndUnixMs">The absolute expiry, which reads do not extend; <see cref="long.MaxValue"/> for none.</param>
/// <remarks>
/// A sliding entry lives an eighth longer than its window, and a read extends it only after half of that margin is used. Most reads
/// therefore write nothing, and every read leaves a full window even if the clocks of reader and primary differ by a sixteenth of it.
/// </remarks>
internal readonly record struct EntryExpiry(long WindowMs, long EndUnixMs)
{
    /// <summary>The size of the header: both numbers, little-endian.</summary>
    public const int Length = 2 * sizeof(long);

    /// <summary>More than any time or duration of .NET in milliseconds. Both numbers of a text exceed it.</summary>
    private const long MaxMs = 1L << 52;

    /// <summary>Converts the options of <see cref="IDistributedCache"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The absolute expiry is in the past. As in .NET's caches, the exception names the option.
    /// </exception>
    public static EntryExpiry Of(DistributedCacheEntryOptions options, DateTimeOffset now)
    {
        if (options.AbsoluteExpiration <= now)
            throw Past(nameof(options.AbsoluteExpiration), options.AbsoluteExpiration);
        long end = options switch
        {
            { AbsoluteExpirationRelativeToNow: { } time } => now.ToUnixTimeMilliseconds() + Milliseconds(time),
            { AbsoluteExpiration: { } moment } => moment.ToUnixTimeMilliseconds(),
            _ => long.MaxValue,
        };
        return new(Milliseconds(options.SlidingExpiration ?? TimeSpan.Zero), end);
    }

    /// <summary>Reads the header of an entry.</summary>
    /// <exception cref="GridSerializationException">The entry has no valid header.</exception>
    public static EntryExpiry Read(ReadOnlySpan<byte> entry)
    {
        if (entry.Length >= Length
            && BinaryPrimitives.ReadInt64LittleEndian(entry) is >= 0 and < MaxMs and var window
            && BinaryPrimitives.ReadInt64LittleEndian(entry[sizeof(long)..]) is ((> -MaxMs and < MaxMs) or long.MaxValue) and var end)
        {
            return new(window, end);
        }

        throw new GridSerializationException(
            "The entry was not written through IDistributedCache. Remove it, and keep other data out of the cache's keyspace.");
    }

    /// <summary>Writes the header of an entry, and returns its time to live; null if that exceeds the grid's limit.</summary>
    public TimeSpan? Write(Span<byte> entry, DateTimeOffset now)
    {
        long left = EndUnixMs - now.ToUnixTimeMilliseconds();
        long sliding = WindowMs + (WindowMs / 8);
        bool slides = WindowMs > 0 && sliding < left;
        BinaryPrimitives.WriteInt64LittleEndian(entry, slides ? WindowMs : 0);
        BinaryPrimitives.WriteInt64LittleEndian(entry[sizeof(long)..], EndUnixMs);
        long ms = slides ? sliding : Math.Max(left, 1);
        return ms > GridLimits.TimeToLiveMax.TotalMilliseconds ? null : TimeSpan.FromMilliseconds(ms);
    }

    /// <summary>Returns whether a read must extend an entry that expires at <paramref name="expiresAt"/>.</summary>
    public bool IsDue(DateTimeOffset? expiresAt, DateTimeOffset now) =>
        WindowMs > 0 && (expiresAt - now)?.TotalMilliseconds < WindowMs + (WindowMs / 16);

    private static ArgumentOutOfRangeException Past(string option, object? value) =>
        new(option, value, "The absolute expiration value must be in the future.");

    private static long Milliseconds(TimeSpan time) => (long)Math.Ceiling(time.TotalMilliseconds);
}
