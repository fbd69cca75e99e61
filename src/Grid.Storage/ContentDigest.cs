using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using Grid.Formats.Collections;

namespace Grid.Storage;

/// <summary>
/// An order-independent digest: the sum modulo 2^128 of a hash of each entry's keyspace name, key, value, expiry and version. Copies with
/// equal contents have equal digests. It is not a cryptographic hash.
/// </summary>
/// <remarks>
/// <see cref="ShardSnapshot.Next"/> feeds it in slices. An entry's hash is the XxHash128 of 48 little-endian bytes: the XxHash128 of the
/// key (seeded with the XxHash3 of the UTF-8 keyspace name), the XxHash128 of the value, the version and the expiry. A collection's
/// value is its packed items, hashed with its type as the seed, so its layout in memory does not matter. This definition is part of the
/// protocol between copies.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ContentDigest : ISnapshotSink
{
    private ulong _nameHash;
    private XxHash128? _items;

    /// <summary>The sum so far.</summary>
    public UInt128 Value { get; private set; }

    /// <summary>The number of entries included.</summary>
    public long Entries { get; private set; }

    /// <summary>The total size of the included keys and values, in bytes.</summary>
    public long Bytes { get; private set; }

    /// <inheritdoc/>
    public void OnKeyspace(int id, string name) => _nameHash = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name));

    /// <inheritdoc/>
    public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version)
    {
        Add(key, XxHash128.HashToUInt128(value), expiryUnixMs, version);
        Bytes += value.Length;
    }

    /// <inheritdoc/>
    public void OnCollection(in CollectionPiece piece)
    {
        Bytes += piece.Items.Length;
        if (piece is { IsFirst: true, IsLast: true })
        {
            Add(piece.Key, XxHash128.HashToUInt128(piece.Items, (long)piece.Type), piece.ExpiryUnixMs, piece.Version);
            return;
        }

        if (piece.IsFirst)
            _items = new XxHash128((long)piece.Type);
        _items!.Append(piece.Items);
        if (piece.IsLast)
            Add(piece.Key, _items.GetCurrentHashAsUInt128(), piece.ExpiryUnixMs, piece.Version);
    }

    /// <summary>Formats the digest as 32 hexadecimal digits.</summary>
    public override string ToString() => Value.ToString("x32", null);

    private void Add(ReadOnlySpan<byte> key, UInt128 valueHash, long expiryUnixMs, ulong version)
    {
        Span<byte> entry = stackalloc byte[48];
        BinaryPrimitives.WriteUInt128LittleEndian(entry, XxHash128.HashToUInt128(key, (long)_nameHash));
        BinaryPrimitives.WriteUInt128LittleEndian(entry[16..], valueHash);
        BinaryPrimitives.WriteUInt64LittleEndian(entry[32..], version);
        BinaryPrimitives.WriteInt64LittleEndian(entry[40..], expiryUnixMs);
        Value = unchecked(Value + XxHash128.HashToUInt128(entry));
        Entries++;
        Bytes += key.Length;
    }
}
