using System.Text.Json;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <content>Loops over the elements of arrays and objects.</content>
internal sealed partial class TermEvaluator
{
    /// <summary>Nested loops multiply, and an entry is evaluated under its shard's lock.</summary>
    private const int MaxSteps = 1 << 20;

    /// <summary>One step can evaluate many terms on long values, so the bytes that terms read in one entry have a limit too.</summary>
    private const int MaxWorkBytes = 512 << 20;

    /// <summary>The number of bytes that a term counts as, apart from its values.</summary>
    private const int TermBytes = 16;
    private const int BytesPerStep = 4096;

    private int _steps;
    private long _workBytes;

    /// <summary>The work for the current entry: the elements that loops have visited, and a step for each 4 KiB that terms have read.</summary>
    public int Steps => _steps + (int)(_workBytes / BytesPerStep);

    /// <summary>Appends the ordered keys of an index's column, each with a varint length.</summary>
    public void WriteKeys(BoundTerm column, PooledBuffer items)
    {
        if (column.Kind == TermKind.Each)
            Loop(column, items);
        else
            items.WriteBytes(KeyOf(column));
    }

    private void CountWork(int bytes)
    {
        if ((_workBytes += bytes) > MaxWorkBytes)
            ThrowTooMuchWork();

        static void ThrowTooMuchWork() => throw new EvaluationException($"it needs to read more than {MaxWorkBytes >> 20} MiB of values");
    }

    private QueryValue Loop(BoundTerm loop, PooledBuffer? items)
    {
        try
        {
            return Loop(loop, SourceOf(loop), items);
        }
        catch (JsonException)
        {
            throw new EvaluationException($"'{loop.Term.Operands[0]}' is not valid JSON");
        }
    }

    /// <summary>
    /// Returns the array or object to enumerate, or null. A serializer can wrap an array in an object, as its <c>$values</c>.
    /// </summary>
    private QueryValue SourceOf(BoundTerm loop)
    {
        QueryValue source = Evaluate(loop.Operands[0]);
        if (source.Kind != ValueKind.Json)
            return default;
        source = loop.Reader!.Resolve(source);
        for (JsonScanner members = new(source.Bytes); !loop.Term.IsOverObject && source.Bytes is [(byte)'{', ..] && members.MoveNext();)
        {
            if (members.Name.SequenceEqual("$values"u8))
                source = source.Slice(members.ValueStart, members.Value.Length);
        }

        return source.Bytes.StartsWith(loop.Term.IsOverObject ? (byte)'{' : (byte)'[') ? source : default;
    }

    private QueryValue Loop(BoundTerm loop, in QueryValue source, PooledBuffer? items)
    {
        (MemberReader element, BoundTerm selector) = (loop.Reader!, loop.Operands[2]);
        QueryValue result = loop.Kind is TermKind.Count or TermKind.Sum ? QueryValue.Of(0L) : loop.Kind == TermKind.Any
            ? QueryValue.Of(false)
            : default;
        QueryValue bestKey = default;
        int kept = _scratch.Length;
        for (JsonScanner elements = new(source.Bytes); !source.IsNull && elements.MoveNext(); _scratch.Length = kept)
        {
            if (++_steps > MaxSteps)
                throw new EvaluationException($"it needs more than {MaxSteps} steps through its lists");
            if (element.UsesKey)
                element.Key = elements.IsNameEscaped ? _scratch.AddUnescaped(elements.Name) : _scratch.Add(ValueKind.Text, elements.Name);
            element.ReadElement(source.Slice(elements.ValueStart, elements.Value.Length));
            if (!Holds(loop.Operands[1]))
                continue;
            switch (loop.Kind)
            {
                case TermKind.Any:
                    return QueryValue.Of(true);
                case TermKind.Count:
                    result = QueryValue.Of(result.Int64 + 1);
                    break;
                case TermKind.Sum when Evaluate(selector) is { IsNull: false } addend:
                    result = NumberFunctions.Apply(TermKind.Add, (NumberType)loop.Term.Argument | NumberType.Checked, result, addend, default);
                    break;
                case TermKind.Min or TermKind.Max:
                    ReadOnlySpan<byte> key = KeyOf(selector, out QueryValue value);
                    if (!value.IsNull && (result.IsNull || SignOf(key, bestKey.Bytes) == (loop.Kind == TermKind.Min ? -1 : 1)))
                        (result, bestKey, kept) = (value, _scratch.Add(ValueKind.Key, key), _scratch.Length);
                    break;
                case TermKind.Each:
                    WriteKeys(selector, items!);
                    break;
            }
        }

        return result;
    }
}
