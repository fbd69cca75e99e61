using System.IO.Hashing;
using Grid.Client;
using Grid.Commands.HyperLogLogs;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using StreamId = Grid.Formats.Collections.StreamId;

namespace Grid.Following.Psync;

/// <summary>What is compared of an entry, independently of its encoding. The default is a missing entry.</summary>
/// <remarks>It leaves out what a primary does not replicate exactly: the statistics and consumers of streams, and a HyperLogLog's cache.</remarks>
internal readonly record struct EntryDigest
{
    public const string UnreadableText = "is too large or has an unknown type";

    /// <summary>Each side converts expiries between its clocks.</summary>
    private const long ExpiryToleranceMs = 1000;

    /// <summary>An entry that exists but is too large or of an unknown type.</summary>
    public static EntryDigest Unreadable { get; } = new() { IsUnreadable = true };

    public bool IsUnreadable { get; private init; }

    public bool Exists => IsUnreadable || Type is not null;

    /// <summary>The time at which the entry or one of its live fields expires, or null.</summary>
    public long? ChangesAtMs { get; private init; }

    private EntryType? Type { get; init; }

    private ulong Hash { get; init; }

    private long? ExpiryUnixMs { get; init; }

    private long ExpiringFields { get; init; }

    private long FieldExpirySum { get; init; }

    /// <param name="dump">A payload of DUMP.</param>
    /// <param name="expiryUnixMs">The entry's expiry, or null.</param>
    /// <param name="nowMs">The time up to which fields count as expired.</param>
    public static EntryDigest Of(ReadOnlySpan<byte> dump, long? expiryUnixMs, long nowMs)
    {
        if (!DumpPayload.IsIntact(dump) || DumpPayload.TypeOf(dump) is not { } type)
            return Unreadable;
        Accumulator items = new(type, nowMs);
        try
        {
            DumpPayload.Read(dump, GridLimits.ValueBytesMax, items);
        }
        catch (RdbFormatException)
        {
            return Unreadable;
        }

        return items.Count == 0 ? default : items.Digest with
        {
            Type = type.Visible(),
            ExpiryUnixMs = expiryUnixMs,
            ChangesAtMs = Earlier(items.Digest.ChangesAtMs, expiryUnixMs),
        };
    }

    /// <summary>Describes how Grid's entry differs from this one of the source, or returns null if they are equal.</summary>
    /// <param name="local">Grid's entry.</param>
    /// <param name="comparesTimes">False if the source replicates relative expiries, which the lag makes later.</param>
    public string? Describe(EntryDigest local, bool comparesTimes) =>
        Exists != local.Exists ? Exists ? "is missing in Grid" : "exists only in Grid"
        : IsUnreadable || local.IsUnreadable ? UnreadableText
        : Type != local.Type ? "has another type"
        : Hash != local.Hash ? "has another value"
        : ExpiryUnixMs.HasValue != local.ExpiryUnixMs.HasValue ? "expires on only one side"
        : comparesTimes && Int128.Abs((Int128)(ExpiryUnixMs ?? 0) - (local.ExpiryUnixMs ?? 0)) > ExpiryToleranceMs ? "has another expiry"
        : Int128.Abs(FieldExpirySum - local.FieldExpirySum) > ExpiringFields * ExpiryToleranceMs ? "has fields with other expiries"
        : null;

    private static long? Earlier(long? first, long? second) => first is null || second < first ? second : first;

    /// <summary>Sums the hashes of the items, so that only the order of a list matters.</summary>
    private sealed class Accumulator(EntryType type, long nowMs) : IRdbItemHandler
    {
        private readonly HashSet<StreamId> _entries = [];

        public EntryDigest Digest { get; private set; }

        public long Count { get; private set; }

        public void OnItem(Item item, long expiryUnixMs)
        {
            if (expiryUnixMs != 0 && expiryUnixMs <= nowMs)
                return;
            ReadOnlySpan<byte> key = (type == ExpiringHashLayout.Type ? ExpiringHashLayout.ToPlain(item) : item).Key;
            if (type == EntryType.Stream && !IsCompared(key))
                return;
            long seed = (long)XxHash3.HashToUInt64(key, type == EntryType.List ? Count : Math.Sign(expiryUnixMs));
            Count++;
            Digest = Digest with
            {
                Hash = Digest.Hash + XxHash3.HashToUInt64(ValueOf(item), seed),
                ExpiringFields = Digest.ExpiringFields + Math.Sign(expiryUnixMs),
                FieldExpirySum = Digest.FieldExpirySum + expiryUnixMs,
                ChangesAtMs = Earlier(Digest.ChangesAtMs, expiryUnixMs == 0 ? null : expiryUnixMs),
            };
        }

        private static ReadOnlySpan<byte> RegistersOf(ReadOnlySpan<byte> stored)
        {
            try
            {
                byte[] registers = new byte[HyperLogLog.Registers];
                HyperLogLogFormat.MergeInto(registers, stored);
                return registers;
            }
            catch (CommandException)
            {
                return stored;
            }
        }

        /// <summary>A claim drops a pending entry that has been deleted from its stream, except in Redis 6.2. The entries come first.</summary>
        private bool IsCompared(ReadOnlySpan<byte> key) => (StreamSection)key[0] switch
        {
            StreamSection.Entry => _entries.Add(StreamLayout.IdOf(key)),
            StreamSection.Pending => _entries.Contains(StreamLayout.IdOf(key)),
            var section => section != StreamSection.Consumer,
        };

        private ReadOnlySpan<byte> ValueOf(Item item) => type switch
        {
            EntryType.String when item.Value.Length >= HyperLogLogFormat.HeaderBytes && item.Value.StartsWith("HYLL"u8) => RegistersOf(item.Value),
            ExpiringHashLayout.Type => ExpiringHashLayout.ToPlain(item).Value,
            EntryType.Stream when (StreamSection)item.Key[0] is StreamSection.Header or StreamSection.Group => item.Value[..StreamId.Size],
            EntryType.Stream when (StreamSection)item.Key[0] is StreamSection.Pending => item.Value[Delivery.MinSize..],
            _ => item.Value,
        };
    }
}
