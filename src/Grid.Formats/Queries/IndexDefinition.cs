using System.IO.Hashing;
using Grid.Formats.Binary;

namespace Grid.Formats.Queries;

/// <summary>The state of a unique index.</summary>
/// <param name="Id">The version of the keyspace settings from which on every write is checked, or 0 if the index is not stored yet.</param>
/// <param name="IsVerified">Whether the entries from before that version have been found to have no duplicates.</param>
internal sealed record Uniqueness(long Id = 0, bool IsVerified = false);

/// <summary>An index on one or more terms, at most one of which is <see cref="TermKind.Each"/>.</summary>
/// <remarks>Definitions are equal if their columns are, because a unique index has the same items as a plain one.</remarks>
internal sealed record IndexDefinition(IReadOnlyList<Term> Columns)
{
    public const int MaxColumns = 8;

    /// <summary>The maximum number of indexes of a keyspace.</summary>
    public const int MaxPerKeyspace = 16;

    /// <summary>The first byte of a unique index. No other definition starts with it.</summary>
    private const byte UniqueMarker = 0x55;

    /// <summary>The state if no two entries may have the same value, and otherwise null.</summary>
    public Uniqueness? Unique { get; init; }

    /// <summary>The same index without the constraint.</summary>
    public IndexDefinition Plain => Unique is null ? this : new(Columns);

    /// <summary>The name, such as <c>customer,placed</c>, <c>tags[]</c> or <c>lines[].sku</c>.</summary>
    public string Name { get; } = string.Join(',', Columns);

    /// <summary>Whether the columns can form an index.</summary>
    public bool IsValid => Columns.Count is > 0 and <= MaxColumns
        && Columns.Count(static column => column.Kind == TermKind.Each) <= (Unique is null ? 1 : 0)
        && Columns.All(IsComparable);

    /// <summary>Whether only format level 3 can express the definition.</summary>
    public bool IsExtended => EncodeColumns()[0] == TermCodec.Marker;

    /// <summary>Identifies the index in a cursor, which is invalid for another definition with the same name.</summary>
    public string Identity => field ??= IsExtended ? $"{Name}#{XxHash3.HashToUInt64(EncodeColumns())}" : Name;

    /// <summary>Decodes a definition of any format level.</summary>
    /// <exception cref="MalformedException">The definition is invalid.</exception>
    public static IndexDefinition Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.StartsWith(UniqueMarker))
            return DecodeUnique(bytes[1..]);
        bool isExtended = bytes.StartsWith(TermCodec.Marker);
        SpanReader reader = new(isExtended ? bytes[1..] : bytes);
        IndexDefinition index = new(isExtended ? new TermCodec().Read(ref reader, areColumns: true) : Level2Format.ReadColumns(ref reader));
        return index.IsValid && reader.Remaining == 0 ? index : throw new MalformedException("The index definition is invalid.");
    }

    /// <summary>Encodes the definition in the lowest format level that expresses it exactly.</summary>
    public byte[] Encode() => Unique is null ? EncodeColumns() : QueryParts.Encode(buffer =>
    {
        buffer.WriteByte(UniqueMarker);
        buffer.WriteVarLong(Unique.Id);
        buffer.WriteByte(Unique.IsVerified ? (byte)1 : (byte)0);
        buffer.Write(EncodeColumns());
    });

    public bool Equals(IndexDefinition? other) => other is not null && Columns.SequenceEqual(other.Columns);

    public override int GetHashCode() => Name.GetHashCode(StringComparison.Ordinal);

    private byte[] EncodeColumns() =>
        Level2Format.TryEncode(this) is { } basic && Decode(basic).Equals(this) ? basic : QueryParts.Encode(buffer =>
        {
            buffer.WriteByte(TermCodec.Marker);
            new TermCodec().Write(buffer, Columns);
        });

    private static IndexDefinition DecodeUnique(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        Uniqueness state = new(reader.ReadVarLong(), IsVerified: reader.ReadByte() != 0);
        ReadOnlySpan<byte> columns = bytes[reader.Position..];
        IndexDefinition? index = columns.StartsWith(UniqueMarker) ? null : Decode(columns) with { Unique = state };
        return index is { IsValid: true } ? index : throw new MalformedException("The definition of the unique index is invalid.");
    }

    private static bool IsComparable(Term column) =>
        column.Kind == TermKind.Each ? IsComparable(column.Operands[2]) : column is not { Kind: TermKind.Member, Field.Type: FieldType.Json };
}
