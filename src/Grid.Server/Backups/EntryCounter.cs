using Grid.Formats.Collections;
using Grid.Server.Transfer;
using Grid.Storage;

namespace Grid.Server.Backups;

/// <summary>The least memory that one copy of some entries needs, in total and for the largest one.</summary>
internal readonly record struct EntrySizes(long Bytes, long LargestBytes)
{
    public EntrySizes Add(EntrySizes other) => new(Bytes + other.Bytes, Math.Max(LargestBytes, other.LargestBytes));
}

/// <summary>Counts the entries of a backup by keyspace.</summary>
/// <param name="minExpiryUnixMs">Entries that expire before this time are not counted.</param>
internal sealed class EntryCounter(long minExpiryUnixMs = 0) : IBackupHandler
{
    /// <summary>A restore writes a longer string in two parts, because a call with its batch can write only 63 MiB.</summary>
    public const int MaxWholeStringBytes = 62 << 20;

    private long _collectionBytes;
    private long _collectionExpiryUnixMs;

    public ImportReport Report { get; } = new();

    /// <summary>The keyspaces with a string that is longer than <see cref="MaxWholeStringBytes"/>.</summary>
    public HashSet<string> WithSplitStrings { get; } = [];

    /// <summary>The time at which <see cref="Sizes"/> applies.</summary>
    public long SizedAtUnixMs { get; init; }

    /// <summary>The sizes of the entries that have not expired, by keyspace.</summary>
    public Dictionary<string, EntrySizes> Sizes { get; } = [];

    public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        Count(keyspace, expiryUnixMs);
        Measure(keyspace, Keyspace.BytesOf(key.Length, value.Length, expires: expiryUnixMs != 0), expiryUnixMs);
        if (value.Length > MaxWholeStringBytes)
            WithSplitStrings.Add(keyspace);
    }

    public void OnPiece(string keyspace, in CollectionPiece piece)
    {
        if (piece.IsFirst)
        {
            Count(keyspace, piece.ExpiryUnixMs);
            _collectionBytes = piece.Key.Length;
            _collectionExpiryUnixMs = piece.ExpiryUnixMs;
        }

        _collectionBytes += piece.Items.Length;
        if (piece.IsLast)
            Measure(keyspace, _collectionBytes, _collectionExpiryUnixMs);
    }

    private void Count(string keyspace, long expiryUnixMs)
    {
        if (expiryUnixMs == 0 || expiryUnixMs >= minExpiryUnixMs)
            Report.CountEntry(keyspace);
    }

    private void Measure(string keyspace, long bytes, long expiryUnixMs)
    {
        if (expiryUnixMs == 0 || expiryUnixMs > SizedAtUnixMs)
            Sizes[keyspace] = Sizes.GetValueOrDefault(keyspace).Add(new EntrySizes(bytes, bytes));
    }
}
