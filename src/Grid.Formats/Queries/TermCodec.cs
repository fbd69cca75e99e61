using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>Reads or writes the terms of one query or index definition. A field is written once, and later referred to by its number.</summary>
internal sealed class TermCodec
{
    /// <summary>The first byte of a query or index definition that consists of terms.</summary>
    public const byte Marker = 0x7F;

    private readonly List<QueryField> _fields = [];
    private int _nodes;
    private long _characters;

    public void Write(PooledBuffer buffer, IReadOnlyList<Term> terms)
    {
        buffer.WriteVarInt(terms.Count);
        foreach (Term term in terms)
        {
            buffer.Write([(byte)term.Kind, (byte)(term.IsOverObject ? 0x80 | term.Argument : term.Argument)]);
            if (term.Kind == TermKind.Constant)
                term.Value.Write(buffer);
            if (term.IsTest)
                WriteKeys(buffer, term.Keys);
            if (HasField(term.Kind))
                Write(buffer, term.Field!);
            Write(buffer, term.Operands);
        }
    }

    /// <param name="reader">The source.</param>
    /// <param name="areColumns">Whether the terms can be <see cref="TermKind.Each"/>.</param>
    /// <exception cref="MalformedException">A term is invalid or too large.</exception>
    public Term[] Read(ref SpanReader reader, bool areColumns = false)
    {
        var terms = new Term[reader.ReadCount(Query.MaxFields, "members")];
        for (int i = 0; i < terms.Length; i++)
            terms[i] = Read(ref reader, depth: 1, scope: 0, areColumns);
        return terms;
    }

    private static void WriteKeys(PooledBuffer buffer, byte[][] keys)
    {
        buffer.WriteVarInt(keys.Length);
        foreach (byte[] key in keys)
            buffer.WriteBytes(key);
    }

    private static byte[][] ReadKeys(ref SpanReader reader, TermKind kind)
    {
        byte[][] keys = new byte[reader.ReadCount(Term.MaxKeys, "values in a list")][];
        for (int i = 0; i < keys.Length; i++)
            keys[i] = reader.ReadBytes() is { IsEmpty: false } key ? key.ToArray() : throw Invalid(kind);
        Array.Sort(keys, ByteOrder.Instance);
        return kind == TermKind.In || keys.Length == 1 ? keys : throw Invalid(kind);
    }

    private static MalformedException Invalid(TermKind kind) =>
        new($"A term of kind {(byte)kind} is invalid or not known to this version.");

    private static bool HasField(TermKind kind) => kind is TermKind.Member or TermKind.Key or TermKind.ToInstant;

    private static bool Accepts(TermKind kind, int operands) => kind switch
    {
        0 or > TermKind.ToUtc => false,
        TermKind.And or TermKind.Or => true,
        TermKind.Ranked => operands > 0,
        TermKind.Constant or TermKind.Member or TermKind.Key => operands == 0,
        TermKind.If or (>= TermKind.Any and <= TermKind.Each) or TermKind.Round or TermKind.Substring => operands == 3,
        (>= TermKind.Coalesce and <= TermKind.CompareValues) or (>= TermKind.Add and <= TermKind.BitXor) => operands == 2,
        (>= TermKind.Concat and <= TermKind.EndsWith) or TermKind.WithTicks or TermKind.AddMonths => operands == 2,
        _ => operands == 1,
    };

    private void Write(PooledBuffer buffer, QueryField field)
    {
        int number = _fields.IndexOf(field);
        buffer.WriteVarInt(number < 0 ? _fields.Count : number);
        if (number >= 0)
            return;
        _fields.Add(field);
        field.Write(buffer);
    }

    private Term Read(ref SpanReader reader, int depth, int scope, bool isColumn)
    {
        if (depth > Term.MaxDepth || ++_nodes > Term.MaxNodes)
            throw new MalformedException($"A query can have at most {Term.MaxNodes} parts, nested at most {Term.MaxDepth} deep.");
        (var kind, byte argument) = ((TermKind)reader.ReadByte(), reader.ReadByte());
        Term term = new(kind) { Argument = argument & 0x7F, IsOverObject = argument >= 0x80 };
        term = term with
        {
            Value = kind == TermKind.Constant ? QueryValue.Read(ref reader) : default,
            Keys = term.IsTest ? ReadKeys(ref reader, kind) : [],
            Field = HasField(kind) ? ReadField(ref reader) : null,
            Operands = new Term[reader.ReadCount(Term.MaxNodes, "parts")],
        };
        int maxArgument = kind is TermKind.Member or TermKind.Key ? scope : (int)NumberType.Decimal | (argument & (int)NumberType.Checked);
        if (!Accepts(kind, term.Operands.Length) || term.Argument > maxArgument || (kind == TermKind.Each && !isColumn)
            || term.Value.Kind > ValueKind.Text)
            throw Invalid(kind);
        term.Field?.CountUse(ref _characters);
        for (int i = 0; i < term.Operands.Length; i++)
            term.Operands[i] = Read(ref reader, depth + 1, term.IsLoop && i > 0 ? scope + 1 : scope, kind == TermKind.Each && i == 2);
        return term;
    }

    private QueryField ReadField(ref SpanReader reader)
    {
        int number = reader.ReadVarInt();
        if (number >= Query.MaxFields)
            throw new MalformedException($"A query can have at most {Query.MaxFields} members.");
        if (number == _fields.Count)
            _fields.Add(QueryField.Read(ref reader));
        return number < _fields.Count ? _fields[number] : throw Invalid(TermKind.Member);
    }
}
