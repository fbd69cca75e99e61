using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>Format level 2, which has only tests of members. Stored index definitions and continuation tokens use it.</summary>
/// <remarks>
/// A field of that level is <c>[type] [flags] [names] [enum names]</c>. An array field stands for its elements, and here for an
/// <see cref="TermKind.Each"/> term. Such a field has no time zone, ignores the case of names, and is null or zero if it is missing.
/// </remarks>
internal sealed class Level2Format
{
    private const int MaxNodes = 1024;
    private const int MaxDepth = 32;
    private const byte ArrayFlag = 1;
    private const byte MissingIsZeroFlag = 2;

    private readonly List<Term> _fields = [];
    private bool _isPossible = true;
    private int _nodes;

    /// <exception cref="MalformedException">A field is invalid.</exception>
    public static List<Term> ReadColumns(ref SpanReader reader)
    {
        List<Term> columns = [];
        while (reader.Remaining > 0 && columns.Count <= IndexDefinition.MaxColumns)
            columns.Add(ReadField(ref reader));
        return columns;
    }

    /// <summary>Returns the bytes that a continuation token checks, or null if level 2 cannot express the query.</summary>
    /// <remarks>They have only the fields of the filter. Applications store tokens, so the bytes must not change.</remarks>
    public static byte[]? TryEncodeWithoutFilter(Query query)
    {
        Level2Format format = new();
        format.AddFieldsOf(query.Filter, depth: 1);
        int[] order = [.. query.Order.Select(level => (format.Add(level.Term) << 1) | (level.IsDescending ? 1 : 0))];
        int[] selected = [.. query.Selected.Select(term => format.Add(term))];
        int[] aggregated = [.. query.Aggregated.Select(term => format.Add(term))];
        if (!format._isPossible || format._fields.Count > Query.MaxFields)
            return null;
        return QueryParts.Encode(buffer =>
        {
            buffer.WriteVarInt(format._fields.Count);
            format.WriteFields(buffer);
            buffer.Write([(byte)TermKind.And, 0]);
            buffer.WriteBytes(query.KeyPrefix);
            buffer.WriteBytes(query.KeySuffix);
            WriteNumbers(buffer, order);
            buffer.WriteByte((byte)query.Output);
            WriteNumbers(buffer, selected);
            WriteNumbers(buffer, aggregated);
        });
    }

    /// <summary>Returns the closest index definition of level 2, or null if there is none.</summary>
    public static byte[]? TryEncode(IndexDefinition index)
    {
        Level2Format format = new();
        Term[] fields = [.. index.Columns.Select(column => format.Lower(column))];
        format._fields.AddRange(fields);
        return format._isPossible ? QueryParts.Encode(format.WriteFields) : null;
    }

    private static Term ReadField(ref SpanReader reader)
    {
        (var type, byte flags) = ((FieldType)reader.ReadByte(), reader.ReadByte());
        if (type > FieldType.Guid || flags > (ArrayFlag | MissingIsZeroFlag))
            throw new MalformedException($"Field type {(byte)type} with flags {flags:x2} is not known to this version.");
        var path = new PathStep[reader.ReadCount(QueryField.MaxPathLength, "nested members")];
        for (int i = 0; i < path.Length; i++)
            path[i] =
                new(reader.ReadText(), Missing: flags == MissingIsZeroFlag && i == path.Length - 1 ? MissingValue.Zero : MissingValue.Null);
        QueryField field = new(path, type) { EnumNames = QueryField.ReadEnumNames(ref reader) };
        return (flags & ArrayFlag) == 0
            ? Term.Member(field)
            : new Term(
                TermKind.Each, Term.Member(new QueryField(path, FieldType.Json)), Term.True, Term.Member(field with { Path = [] }, scope: 1));
    }

    private static void WriteNumbers(PooledBuffer buffer, int[] numbers)
    {
        buffer.WriteVarInt(numbers.Length);
        foreach (int number in numbers)
            buffer.WriteVarInt(number);
    }

    private void AddFieldsOf(Term condition, int depth)
    {
        _isPossible &= depth <= MaxDepth && ++_nodes <= MaxNodes;
        if (condition.Kind <= TermKind.Not)
        {
            foreach (Term operand in condition.Operands)
                AddFieldsOf(operand, depth + 1);
            return;
        }

        Term test = condition.Kind == TermKind.Any ? condition.Operands[1] : condition;
        _isPossible &= test.IsTest;
        if (!_isPossible)
            return;
        Add(condition.IsTest
            ? test.Operands[0]
            : condition with { Kind = TermKind.Each, Operands = [condition.Operands[0], Term.True, test.Operands[0]] });
    }

    private void WriteFields(PooledBuffer buffer)
    {
        foreach (Term term in _fields)
        {
            (QueryField owner, QueryField value) = term.IsLoop
                ? (term.Operands[0].Field!, term.Operands[2].Field!)
                : (term.Field!, term.Field!);
            buffer.WriteByte((byte)value.Type);
            buffer.WriteByte(term.IsLoop ? ArrayFlag : owner.Path is [.., { Missing: MissingValue.Zero }] ? MissingIsZeroFlag : (byte)0);
            buffer.WriteVarInt(owner.Path.Count);
            foreach (PathStep step in owner.Path)
                buffer.WriteText(step.Name);
            value.WriteEnumNames(buffer);
        }
    }

    private int Add(Term term)
    {
        Term field = Lower(term);
        if (!_fields.Contains(field))
            _fields.Add(field);
        return _fields.IndexOf(field);
    }

    private Term Lower(Term term)
    {
        if (term is { Kind: TermKind.Member, Argument: 0 })
            return Term.Member(Lower(term.Field!));
        if (term is { Kind: TermKind.Each, IsOverObject: false, Operands: [{ Kind: TermKind.Member } array, var filter, var element] }
            && filter.Equals(Term.True) && element is { Kind: TermKind.Member, Argument: 1, Field.Path: [] })
        {
            QueryField source = Lower(array.Field!);
            return term with { Operands = [Term.Member(source), filter, element with { Field = Lower(element.Field) }] };
        }

        _isPossible = false;
        return term;
    }

    private QueryField Lower(QueryField field)
    {
        PathStep[] path = [.. field.Path];
        for (int i = 0; i < path.Length; i++)
        {
            MissingValue missing = path[i].Missing == MissingValue.Zero && i == path.Length - 1 ? MissingValue.Zero : MissingValue.Null;
            _isPossible &= path[i].Kind != StepKind.Element;
            path[i] = new PathStep(path[i].Name, Missing: missing);
        }

        return new QueryField(path, field.Type <= FieldType.Guid ? field.Type : FieldType.Number) { EnumNames = field.EnumNames };
    }
}
