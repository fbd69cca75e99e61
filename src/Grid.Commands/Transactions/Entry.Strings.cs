using Grid.Formats.Collections;
using Grid.Formats.Mutations;

namespace Grid.Commands.Transactions;

/// <content>Reads and writes a string, or a part of it.</content>
internal sealed partial class Entry
{
    private StringPatch? _patch;

    /// <summary>The length of the string, or 0 if the entry does not exist.</summary>
    /// <exception cref="CommandException">The entry is a collection.</exception>
    public int StringLength => _change == KeyChangeKind.Patch ? _patch!.Length : UnpatchedLength;

    /// <summary>Whether the entry is a stored string whose value this transaction has not changed.</summary>
    public bool IsUnchangedString => Type == EntryType.String && _change is null or KeyChangeKind.Expire;

    private ReadOnlySpan<byte> UnpatchedString =>
        !Is(EntryType.String) ? default : _change == KeyChangeKind.Set ? _body.Span : StoredString;

    private ReadOnlySpan<byte> StoredString => _origin!._remote is { } remote ? remote.Value : LookUp().Value;

    private int UnpatchedLength
    {
        get
        {
            ReadUnpatched(0, 0, out int length);
            return length;
        }
    }

    /// <summary>Returns the bytes that a value has in a range.</summary>
    internal static ReadOnlySpan<byte> Slice(ReadOnlySpan<byte> value, long offset, long count, out int length)
    {
        length = value.Length;
        return value[(int)Math.Min(offset, length)..(int)Math.Min(offset + count, length)];
    }

    /// <summary>Gets the string value, which is valid until the next write to this entry or read of a part of it.</summary>
    /// <returns>False if the entry does not exist.</returns>
    /// <exception cref="CommandException">The entry is a collection.</exception>
    public bool TryGetString(out ReadOnlySpan<byte> value)
    {
        value = _change == KeyChangeKind.Patch ? ReadString(0, _patch!.Length) : UnpatchedString;
        return Exists;
    }

    /// <summary>Returns the bytes of a range that the string has. They are valid until the next read or write of this entry.</summary>
    /// <remarks>A void evaluation can get fewer bytes than <see cref="StringLength"/> promises.</remarks>
    /// <exception cref="CommandException">The entry is a collection.</exception>
    public ReadOnlySpan<byte> ReadString(long offset, long count)
    {
        ReadOnlySpan<byte> unpatched = ReadUnpatched(offset, count, out _);
        if (_change != KeyChangeKind.Patch)
            return unpatched;
        (int start, int end) = ((int)Math.Min(offset, _patch!.Length), (int)Math.Min(offset + count, _patch.Length));
        transaction.Spend((end - start) / StringPatch.BlockBytes);
        return _patch.Read(unpatched, start, end - start);
    }

    /// <summary>Replaces an entry of any type with a string.</summary>
    /// <param name="value">The value. It must not be a span of this entry, unless that is unchanged.</param>
    /// <param name="keepExpiry">Whether an existing entry keeps its expiry. Otherwise it gets the keyspace's default.</param>
    public void SetString(ReadOnlySpan<byte> value, bool keepExpiry = false)
    {
        if (value.Length > transaction.Store.Options.ValueBytesMax)
            throw CommandException.Limit($"a string can have at most {transaction.Store.Options.ValueBytesMax} bytes");
        long expiry = keepExpiry && Exists ? _expiry : transaction.DefaultExpiry(Keyspace);
        Replace(KeyChangeKind.Set, EntryType.String, value.Length);
        _expiry = expiry;
        _body.Write(value);
    }

    /// <summary>Overwrites a part of a string, which is created or extended with zeros as needed. It keeps its expiry.</summary>
    /// <param name="offset">The offset. The part must end within the maximum size of a string.</param>
    /// <param name="bytes">The part. It must not be a span of this entry.</param>
    /// <param name="beginsPatch">Whether to log only the changed parts. It requires <see cref="IsUnchangedString"/>.</param>
    /// <exception cref="CommandException">The entry is a collection.</exception>
    public void WriteString(int offset, ReadOnlySpan<byte> bytes, bool beginsPatch)
    {
        int length = StringLength;
        if (offset - length > GroupGuard.MaxBytes && transaction.Group is { } group)
            throw group.Refuse();
        (int blocksStart, int blocksLength) = StringPatch.BlocksOf(offset, bytes.Length);
        if (_change is null && _remote is { HasLength: false } && transaction.IsVoid)
        {
            // The string is probably not empty, so the zeros before the part would be wasted.
            _remote.RequestRange(blocksStart, blocksLength);
            BeginWrite(bytes: 0);
            return;
        }

        if (beginsPatch || _change == KeyChangeKind.Patch)
        {
            // The zeros before the part are not logged, but they need memory.
            BeginWrite(Math.Max(0, offset - length));
            long before = (_patch ??= new StringPatch()).EncodedBytes;
            _patch.Write(ReadUnpatched(blocksStart, blocksLength, out int storedLength), storedLength, offset, bytes);
            _change = KeyChangeKind.Patch;
            transaction.CountWrite(_patch.EncodedBytes - before);
            return;
        }

        if (_change != KeyChangeKind.Set)
            SetString(UnpatchedString, keepExpiry: true);
        int growth = Math.Max(0, offset + bytes.Length - _body.Span.Length);
        BeginWrite(growth);
        _body.Buffer.GetSpan(growth)[..growth].Clear();
        _body.Buffer.Advance(growth);
        bytes.CopyTo(_body.Buffer.WritableSpan[offset..]);
    }

    /// <summary>Returns a range of <see cref="UnpatchedString"/>, and its whole length. Only that range is fetched.</summary>
    private ReadOnlySpan<byte> ReadUnpatched(long offset, long count, out int length)
    {
        if (Is(EntryType.String) && _change != KeyChangeKind.Set && _origin!._remote is { } remote)
            return remote.Read(offset, count, out length);
        if (_change is null && _remote is { Version: 0 })
            _remote.RequestRange(offset, count);
        return Slice(UnpatchedString, offset, count, out length);
    }
}
