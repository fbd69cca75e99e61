using System.Runtime.CompilerServices;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage.Collections;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>A zero-copy view of a stored entry.</summary>
/// <remarks>Valid until the next mutation of the same <see cref="ShardStore"/>; use it on the writer's thread only.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly ref struct EntryView
{
    private readonly bool _isCollection;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal EntryView(Record record)
    {
        Stored = record.Value;
        Version = record.Version;
        ExpiryUnixMs = record.Expiry;
        _isCollection = record.IsCollection;
        IsPinned = !record.IsLarge;
    }

    /// <summary>Creates the view of a record that a snapshot has preserved, whose array may have a later expiry and version.</summary>
    internal EntryView(Record record, long expiryUnixMs, ulong version)
        : this(record)
    {
        ExpiryUnixMs = expiryUnixMs;
        Version = version;
    }

    /// <summary>The stored type of the value. A hash whose fields can expire has a type without a name.</summary>
    public EntryType Type => _isCollection ? new StoredCollection(Stored).Type : EntryType.String;

    /// <summary>A string's bytes, always contiguous. Empty for a collection.</summary>
    public ReadOnlySpan<byte> Value => _isCollection ? default : Stored;

    /// <summary>The record's value, which for a collection is a <see cref="StoredCollection"/>.</summary>
    internal ReadOnlySpan<byte> Stored { get; }

    /// <summary>Whether the record is in a page, where the garbage collector does not move it.</summary>
    internal bool IsPinned { get; }

    /// <summary>The size of the value, including a collection's tree.</summary>
    internal long ValueBytes => Stored.Length + (_isCollection ? new StoredCollection(Stored).TreeBytes : 0);

    /// <summary>The version of the mutation that last wrote the entry.</summary>
    public ulong Version { get; }

    /// <summary>The expiry in Unix milliseconds, or 0 for never.</summary>
    public long ExpiryUnixMs { get; }

    /// <summary>Returns whether the entry has expired at <paramref name="nowMs"/> (Unix milliseconds).</summary>
    public bool IsExpiredAt(long nowMs) => ExpiryUnixMs != 0 && ExpiryUnixMs <= nowMs;

    /// <summary>Reads the fields of a string or hash. Returns false if a value is not JSON, and null for an entry of another type.</summary>
    /// <param name="key">The entry's key.</param>
    /// <param name="reader">Receives the fields.</param>
    /// <param name="hash">A working copy, which is opened on the entry if it is a hash.</param>
    internal bool? ReadFields(ReadOnlySpan<byte> key, TermEvaluator reader, OpenCollection hash)
    {
        if (Type.Visible() != EntryType.Hash)
            return _isCollection ? null : reader.TryRead(key, Stored);
        hash.Open(this);
        return reader.TryRead(key, default, hash);
    }
}

/// <summary>The result of a lookup.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum EntryState
{
    /// <summary>The entry does not exist.</summary>
    Missing,

    /// <summary>The entry exists and has not expired.</summary>
    Live,

    /// <summary>The entry has expired. It is hidden from readers, and the store's owner must delete it.</summary>
    Expired,
}

/// <summary>The result of a lookup from a thread other than the writer's.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum SharedReadStatus
{
    /// <summary>The entry does not exist or has expired.</summary>
    NotFound,

    /// <summary>The value has been copied out.</summary>
    Found,

    /// <summary>Every attempt conflicted with a write, or the entry is a collection. Retry on the writer's thread.</summary>
    Busy,
}

/// <summary>An entry that <see cref="Keyspace.Load"/> added and that has no version yet.</summary>
/// <remarks>Valid until the next mutation of the keyspace other than <see cref="Keyspace.Load"/> and <see cref="Keyspace.SetVersion"/>.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct EntryHandle
{
    internal EntryHandle(ulong address) => Address = address;

    internal ulong Address { get; }
}
