using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>
/// One operation of a request blob. The spans point into the blob.
/// </summary>
/// <remarks>
/// Layout: <c>[kind] [flags | condition &lt;&lt; 4 | onlyLookUp &lt;&lt; 7]</c>, then the key, value, version, time to live, delta, cursor
/// and limits, as the kind requires; see src/docs/reference/formats.md. The most recent <c>keyspace</c> mark sets the keyspace, so a batch
/// for one keyspace names it once. Operation numbers are consecutive unless a <c>number</c> mark skips some.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public ref struct Operation
{
    /// <summary>The mark that sets the keyspace of the following operations.</summary>
    internal const byte KeyspaceMark = 0x7F;

    /// <summary>The mark that skips operation numbers.</summary>
    internal const byte NumberMark = 0x7E;

    /// <summary>The flag bits that hold a command's <see cref="Scope"/>.</summary>
    private const byte ScopeBits = 3;

    /// <summary>The maximum operation number, which a client cannot reach in a thousand years.</summary>
    public const long NumberMax = 1L << 60;

    /// <summary>
    /// The client's operation number for the shard. It ascends within a batch and stays the same on a retry. 0 means that the shard does
    /// not record the operation.
    /// </summary>
    public long Number { get; set; }

    /// <summary>The operation type.</summary>
    public OperationKind Kind { get; set; }

    /// <summary>The operation's modifiers.</summary>
    public OperationFlags Flags { get; set; }

    /// <summary>The condition for a write.</summary>
    public WriteCondition Condition { get; set; }

    /// <summary>The keyspace's name as UTF-8.</summary>
    public ReadOnlySpan<byte> Keyspace { get; set; }

    /// <summary>The key, or the key prefix for a scan or a request for changes.</summary>
    public ReadOnlySpan<byte> Key { get; set; }

    /// <summary>The value to write, or an encoded command.</summary>
    public ReadOnlySpan<byte> Value { get; set; }

    /// <summary>For a command, the user whose permissions the shard checks, or 0 for no check. The silo's front sets it.</summary>
    public ulong Principal { get; set; }

    /// <summary>Whether the operation runs a command.</summary>
    public readonly bool IsCommand => Kind >= OperationKind.ReadCommand;

    /// <summary>Whether the operation can change data.</summary>
    internal readonly bool IsWrite => Kind is (>= OperationKind.Set and <= OperationKind.Clear) or OperationKind.WriteCommand;

    /// <summary>The keys that the operation may use. Only a command's scope can be set.</summary>
    internal OperationScope Scope
    {
        readonly get => IsCommand ? (OperationScope)((byte)Flags & ScopeBits)
            : Kind is OperationKind.Clear or OperationKind.Scan ? OperationScope.Keyspace
            : OperationScope.Key;
        set => Flags = (OperationFlags)(((byte)Flags & ~ScopeBits) | (byte)value);
    }

    /// <summary>Whether the silo's front marked the operation as unauthorized. The shard then rejects it.</summary>
    public bool IsRefused { get; set; }

    /// <summary>The version that <see cref="WriteCondition.IfVersion"/> requires.</summary>
    public ulong Version { get; set; }

    /// <summary>The time to live in milliseconds, or the absolute expiry with <see cref="OperationFlags.ExpiresAt"/>; 0 for none.</summary>
    public long TimeToLiveMs { get; set; }

    /// <summary>The amount to add to a counter. For changes, the lineage of <see cref="Cursor"/>.</summary>
    public long Delta { get; set; }

    /// <summary>
    /// For a scan, the position in hash order. For changes, the version of the last mutation examined, or 0 to start now.
    /// </summary>
    public ulong Cursor { get; set; }

    /// <summary>The maximum number of entries in a page, at least 1.</summary>
    public int EntriesMax { get; set; }

    /// <summary>The size in bytes after which a page ends.</summary>
    public int BytesMax { get; set; }
}

/// <summary>Writes operations after the header of a request blob.</summary>
/// <remarks>Not thread-safe. The caller keeps ownership of the buffer.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public struct OperationWriter(PooledBuffer buffer)
{
    private string? _keyspace;
    private long _expected;

    /// <summary>The number of operations written.</summary>
    public int Count { get; private set; }

    /// <summary>
    /// Appends an operation on <paramref name="keyspace"/>, ignoring <see cref="Operation.Keyspace"/>. The first operation's number is
    /// stored in the header.
    /// </summary>
    public void Write(string keyspace, in Operation operation) => Write(keyspace, operation, operation.Number);

    /// <summary>Appends an operation with the given number in place of its own.</summary>
    internal void Write(string keyspace, in Operation operation, long number)
    {
        if (number != 0)
            WriteNumber(number);
        if (!ReferenceEquals(keyspace, _keyspace) && keyspace != _keyspace)
        {
            buffer.WriteByte(Operation.KeyspaceMark);
            buffer.WriteText(keyspace);
            _keyspace = keyspace;
        }

        int longest = 2 + (2 * BufferFields.VarIntBytesMax) + operation.Key.Length + operation.Value.Length + 24;
        buffer.Advance(WriteFields(buffer.GetSpan(longest), operation));
        Count++;
    }

    /// <returns>The length of the operation.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static int WriteFields(Span<byte> span, in Operation operation)
    {
        span[0] = (byte)operation.Kind;
        span[1] = (byte)((byte)operation.Flags | ((byte)operation.Condition << ConditionShift));
        int i = 2;
        if (operation.IsCommand)
            i += WriteUInt64(span[i..], operation.Principal);
        if (HasKey(operation.Kind))
        {
            i = BufferFields.WriteVarLong(span, i, operation.Key.Length);
            operation.Key.CopyTo(span[i..]);
            i += operation.Key.Length;
        }

        if (operation.Kind == OperationKind.Set || operation.IsCommand)
        {
            i = BufferFields.WriteVarLong(span, i, operation.Value.Length);
            operation.Value.CopyTo(span[i..]);
            i += operation.Value.Length;
        }

        if (operation.Condition == WriteCondition.IfVersion)
            i += WriteUInt64(span[i..], operation.Version);
        if (HasTimeToLive(operation.Kind))
            i += WriteUInt64(span[i..], (ulong)operation.TimeToLiveMs);
        if (operation.Kind is OperationKind.Increment or OperationKind.Changes)
            i += WriteUInt64(span[i..], (ulong)operation.Delta);
        if (HasPages(operation.Kind))
        {
            i += WriteUInt64(span[i..], operation.Cursor);
            i += BufferFields.WriteVarInt(span[i..], operation.EntriesMax);
            i += BufferFields.WriteVarInt(span[i..], operation.BytesMax);
        }

        return i;
    }

    internal const int ConditionShift = 4;

    /// <summary>The mask of the flags that share a byte with the condition.</summary>
    internal const byte FlagBits = 0x8F;

    private void WriteNumber(long number)
    {
        if (Count == 0)
        {
            RequestHeader.PatchFirstOperation(buffer, number);
        }
        else if (number != _expected)
        {
            Span<byte> span = buffer.GetSpan(1 + BufferFields.VarLongBytesMax);
            span[0] = Operation.NumberMark;
            buffer.Advance(1 + BufferFields.WriteVarLong(span[1..], number - _expected));
        }

        _expected = number + 1;
    }

    internal static bool HasKey(OperationKind kind) => kind is not (OperationKind.Clear or OperationKind.Statistics);

    internal static bool HasTimeToLive(OperationKind kind) =>
        kind is OperationKind.Set or OperationKind.Expire or OperationKind.Increment;

    internal static bool HasPages(OperationKind kind) => kind is OperationKind.Scan or OperationKind.Changes;

    private static int WriteUInt64(Span<byte> span, ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(span, value);
        return 8;
    }
}

/// <summary>Reads the operations of a request blob in order.</summary>
/// <remarks>The blob must outlive the reader.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public ref struct OperationReader
{
    private readonly int _count;
    private SpanReader _reader;
    private ReadOnlySpan<byte> _keyspace;
    private long _number;
    private int _read;
    private int _modifiersAt;

    /// <summary>Starts reading after the header of <paramref name="blob"/>.</summary>
    /// <param name="blob">The whole blob.</param>
    /// <param name="operations">The number of operations, from <see cref="RequestHeader.Read"/>.</param>
    public OperationReader(ReadOnlySpan<byte> blob, int operations)
    {
        _reader = new SpanReader(RequestHeader.WithoutTrace(blob));
        _reader.Read(RequestHeader.Length);
        _number = RequestHeader.ReadFirstOperation(blob);
        _count = operations;
    }

    /// <summary>The number of unread operations.</summary>
    internal readonly int Left => _count - _read;

    /// <summary>The number of the next operation unless a mark precedes it, or 0 if the operations have no numbers.</summary>
    internal readonly long NextNumber => _number;

    /// <summary>
    /// Reads the marks before the next operation, and returns whether that is a set. If so, the caller can decode it and the following
    /// operations as <see cref="PlainSet"/>, and then <see cref="Skip"/> them.
    /// </summary>
    /// <param name="keyspace">The keyspace of the set.</param>
    /// <param name="operations">The bytes from the set on.</param>
    /// <exception cref="MalformedException">A mark is corrupt.</exception>
    internal bool IsAtSet(out ReadOnlySpan<byte> keyspace, out ReadOnlySpan<byte> operations)
    {
        if (_read < _count)
            ReadMarks();
        keyspace = _keyspace;
        operations = _reader.Rest;
        return _read < _count && !keyspace.IsEmpty && operations is [(byte)OperationKind.Set, ..];
    }

    /// <summary>Skips operations that the caller has decoded, with no marks between them.</summary>
    internal void Skip(int operations, int bytes)
    {
        _reader.Read(bytes);
        _read += operations;
        _number += _number == 0 ? 0 : operations;
    }

    /// <summary>Skips gets and sets without modifiers by their lengths alone, and reads the next operation; false at the end.</summary>
    /// <exception cref="MalformedException">The blob is corrupt, and the rest of it cannot be read.</exception>
    internal bool TryReadAfterPlain(out Operation operation)
    {
        if (_read < _count)
            ReadMarks();
        ReadOnlySpan<byte> rest = _reader.Rest;
        int position = 0;
        int skipped = 0;
        for (int left = Left; skipped < left; skipped++)
        {
            int keyStart = position + 2;
            if (PlainSet.TryRead(rest, position, out PlainSet set))
                position = set.End;
            else if (rest[position..] is not [(byte)OperationKind.Get, 0, ..])
                break;
            else if (ShortFields.TryReadLength(rest, ref keyStart, out int keyLength) && keyLength <= rest.Length - keyStart)
                position = keyStart + keyLength;
            else
                break;
        }

        Skip(skipped, position);
        return TryRead(out operation);
    }

    /// <summary>Reads the next operation; false at the end.</summary>
    /// <exception cref="MalformedException">The blob is corrupt, and the rest of it cannot be read.</exception>
    public bool TryRead(out Operation operation)
    {
        operation = default;
        if (_read == _count)
        {
            if (_reader.Remaining != 0)
                throw new MalformedException($"{_reader.Remaining} bytes follow the last operation.");
            return false;
        }

        ReadMarks();
        byte kind = _reader.ReadByte();
        if (kind is 0 or > (byte)OperationKind.WriteCommand)
            throw new MalformedException($"Operation kind {kind} is not known to this version.");
        if (_keyspace.IsEmpty)
            throw new MalformedException("An operation has no keyspace.");
        _modifiersAt = _reader.Position;
        byte modifiers = _reader.ReadByte();
        operation.Kind = (OperationKind)kind;
        operation.Flags = (OperationFlags)(modifiers & OperationWriter.FlagBits);
        operation.Condition = (WriteCondition)((modifiers & ~OperationWriter.FlagBits) >> OperationWriter.ConditionShift);
        operation.Keyspace = _keyspace;
        operation.Number = _number == 0 ? 0 : _number++;
        if (operation.Condition > WriteCondition.IfVersion)
            (operation.IsRefused, operation.Condition) = (true, (WriteCondition)((byte)operation.Condition & ~RefusedBit));
        _read++;
        if (operation.IsCommand)
            operation.Principal = _reader.ReadUInt64();
        if (OperationWriter.HasKey(operation.Kind))
            operation.Key = _reader.ReadBytes();
        if (operation.Kind == OperationKind.Set || operation.IsCommand)
            operation.Value = _reader.ReadBytes();
        if (operation.Condition == WriteCondition.IfVersion)
            operation.Version = _reader.ReadUInt64();
        if (OperationWriter.HasTimeToLive(operation.Kind))
            operation.TimeToLiveMs = _reader.ReadInt64();
        if (operation.TimeToLiveMs < 0)
            throw new MalformedException("The time to live is negative.");
        if (operation.Kind is OperationKind.Increment or OperationKind.Changes)
            operation.Delta = _reader.ReadInt64();
        if (!OperationWriter.HasPages(operation.Kind))
            return true;
        operation.Cursor = _reader.ReadUInt64();
        operation.EntriesMax = _reader.ReadVarInt();
        operation.BytesMax = _reader.ReadVarInt();
        return true;
    }

    /// <summary>Marks the most recently read operation as rejected (<see cref="Operation.IsRefused"/>).</summary>
    /// <param name="blob">A writable view of the bytes being read.</param>
    public readonly void Refuse(Span<byte> blob) => blob[_modifiersAt] |= RefusedBit << OperationWriter.ConditionShift;

    /// <summary>Sets <see cref="OperationFlags.OnlyLookUp"/> in the most recently read operation.</summary>
    internal readonly void SetOnlyLookUp(Span<byte> blob) => blob[_modifiersAt] |= (byte)OperationFlags.OnlyLookUp;

    /// <summary>Sets <see cref="Operation.Principal"/> in the most recently read operation, which must be a command.</summary>
    internal readonly void SetPrincipal(Span<byte> blob, ulong principal) =>
        BinaryPrimitives.WriteUInt64LittleEndian(blob[(_modifiersAt + 1)..], principal);

    /// <summary>Shares the condition field.</summary>
    private const byte RefusedBit = 4;

    /// <summary>Reads the marks before the next operation.</summary>
    private void ReadMarks()
    {
        while (_reader.Rest is [Operation.KeyspaceMark or Operation.NumberMark, ..])
        {
            if (_reader.ReadByte() == Operation.KeyspaceMark)
                _keyspace = _reader.ReadBytes();
            else
                SkipNumbers(_reader.ReadVarLong());
        }
    }

    private void SkipNumbers(long count)
    {
        if (_number == 0 || count == 0 || count > Operation.NumberMax - _number)
            throw new MalformedException($"Invalid number mark: it skips {count} numbers before operation {_number}.");
        _number += count;
    }
}
