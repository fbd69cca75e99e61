using System.Text;
using System.Text.Json;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>A term that is prepared for one <see cref="TermEvaluator"/>.</summary>
internal sealed class BoundTerm(Term term, BoundTerm[] operands)
{
    public Term Term { get; } = term;

    public TermKind Kind { get; } = term.Kind;

    public BoundTerm[] Operands { get; } = operands;

    /// <summary>The reader of a member's or key's scope, or of a loop's elements.</summary>
    public MemberReader? Reader { get; init; }

    public MemberReader.Node? Node { get; init; }

    /// <summary>For each step of a member's path, the value if it is missing, or null if that is not known.</summary>
    public QueryValue?[] Defaults { get; init; } = [];

    /// <summary>If the term compares a text member with one string, that string as JSON without escapes.</summary>
    public byte[]? ExpectedJson { get; init; }
}

/// <summary>Evaluates terms on one entry after another, without allocating memory.</summary>
/// <remarks>
/// Bind all terms before the first read. Not thread-safe. Values are valid until the next read, and spans until the next call. The methods
/// that evaluate throw <see cref="EvaluationException"/> if a term has no value for the entry.
/// </remarks>
internal sealed partial class TermEvaluator
{
    private static readonly QueryField DoubleField = QueryField.Of(FieldType.Double);
    private static readonly QueryField SingleField = QueryField.Of(FieldType.Single);

    private readonly Scratch _scratch = new();
    private readonly ReusableBuffer _keys = new();
    private readonly MemberReader _entry;
    private ReadingRules _rules;

    public TermEvaluator() => _entry = new MemberReader(_scratch);

    /// <summary>Whether to find out if numbers are affected by rounding, which only an index needs to know.</summary>
    public bool NotesRounding { get; init; }

    public BoundTerm Bind(Term term) => Bind(term, [_entry]);

    /// <summary>Reads a string entry, or a hash if one is given. Returns false if a term needs JSON and the value is not JSON.</summary>
    public bool TryRead(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, IHashFields? hash = null)
    {
        _scratch.Clear();
        _keys.Clear();
        (_steps, _workBytes) = (0, 0);
        try
        {
            if (_entry.UsesKey)
                _entry.Key = _scratch.Add(ValueKind.Text, key);
            if (hash is null)
                _entry.ReadEntry(value);
            else
                _entry.ReadEntry(hash);
            return true;
        }
        catch (Exception invalid) when (invalid is JsonException or EvaluationException)
        {
            return false;
        }
    }

    /// <summary>Returns the rules that have mattered since the last call.</summary>
    public ReadingRules TakeRules()
    {
        (ReadingRules rules, _rules) = (_rules, ReadingRules.None);
        return rules;
    }

    public bool Holds(BoundTerm condition)
    {
        CountWork(TermBytes);
        switch (condition.Kind)
        {
            case TermKind.And or TermKind.Or:
                foreach (BoundTerm operand in condition.Operands)
                {
                    if (Holds(operand) == (condition.Kind == TermKind.Or))
                        return condition.Kind == TermKind.Or;
                }

                return condition.Kind == TermKind.And;
            case TermKind.Not:
                return !Holds(condition.Operands[0]);
            case TermKind.In when condition.ExpectedJson is { } expected && FindPlainString(condition.Operands[0]) is [_, ..] json:
                return json.SequenceEqual(expected);
            case TermKind.KeyStartsWith when IsStrict && Evaluate(condition.Operands[0]).IsNull:
                throw NullOperand();
            case <= TermKind.KeyStartsWith:
                return condition.Term.HoldsFor(KeyOf(condition.Operands[0]));
            default:
                return Evaluate(condition).IsTrue;
        }
    }

    /// <summary>Returns the ordered key of a term's value.</summary>
    public ReadOnlySpan<byte> KeyOf(BoundTerm term)
    {
        int start = _keys.Buffer.Length;
        if (!TryWriteStoredNumber(term))
            OrderedKey.Write(_keys.Buffer, Evaluate(term));
        return Pop(start);
    }

    /// <summary>Returns a term's value and its ordered key.</summary>
    public ReadOnlySpan<byte> KeyOf(BoundTerm term, out QueryValue value)
    {
        int start = _keys.Buffer.Length;
        value = Evaluate(term);
        if (!TryWriteStoredNumber(term))
            OrderedKey.Write(_keys.Buffer, value);
        return Pop(start);
    }

    /// <summary>
    /// Returns a term's value as a client receives it. For a member, that is its JSON, which is empty if the member is missing and has the
    /// default value of its type. For any other term, it is an encoded <see cref="QueryValue"/>.
    /// </summary>
    public ReadOnlySpan<byte> ResultOf(BoundTerm term)
    {
        int start = _keys.Buffer.Length;
        if ((term.Kind == TermKind.If ? term.Operands[1] : term) is { Kind: TermKind.Ranked } ranked)
            return ResultOf(ranked.Operands[0]);
        if (term.Kind != TermKind.Member)
        {
            Evaluate(term).Write(_keys.Buffer);
        }
        else if (Find(term, out QueryValue stored) is >= 0 and var missing)
        {
            _ = DefaultOf(term, missing);
            Encoding.UTF8.GetBytes(term.Term.Field!.Path[missing].DefaultJson, _keys.Buffer);
        }
        else if (stored.Kind == ValueKind.Text)
        {
            StoredScalar.WriteQuoted(_keys.Buffer, stored.Bytes);
        }
        else
        {
            return stored.Bytes;
        }

        return Pop(start);
    }

    public QueryValue Evaluate(BoundTerm term)
    {
        BoundTerm[] operands = term.Operands;
        CountWork(TermBytes);
        switch (term.Kind)
        {
            case <= TermKind.KeyStartsWith:
                return QueryValue.Of(Holds(term));
            case TermKind.Constant:
                CountWork(term.Term.Value.Bytes.Length);
                return term.Term.Value;
            case TermKind.Member when IsStrict:
                return ReadStrictly(term);
            case TermKind.Member:
                return Find(term, out QueryValue stored) is >= 0 and var missing ? DefaultOf(term, missing) : Read(term, stored);
            case TermKind.Key:
                CountWork(term.Reader!.Key.Bytes.Length);
                return Read(term, term.Reader.Key);
            case TermKind.If:
                return Evaluate(operands[Holds(operands[0]) ? 1 : 2]);
            case TermKind.Coalesce:
                return Evaluate(operands[0]) is { IsNull: false } value ? value : Evaluate(operands[1]);
            case TermKind.Compare or TermKind.CompareValues:
                return Compare(term);
            case TermKind.Ranked or TermKind.Descending:
                return Rank(term);
            case <= TermKind.Each:
                return IsStrict ? LoopStrictly(term) : Loop(term, items: null);
        }

        QueryValue first = Evaluate(operands[0]), second = operands.Length > 1 ? Evaluate(operands[1]) : first;
        QueryValue third = operands.Length > 2 ? Evaluate(operands[2]) : first;
        CountWork(first.Bytes.Length);
        QueryValue result = term.Kind switch
        {
            not TermKind.Concat when first.IsNull || second.IsNull || third.IsNull => default,
            <= TermKind.Round => NumberFunctions.Apply(term.Kind, (NumberType)term.Term.Argument, first, second, third),
            <= TermKind.EndsWith => TextFunctions.Apply(term.Kind, first, second, third, _scratch),
            _ => TimeFunctions.Apply(term.Term, first, second),
        };
        if (IsStrict)
            CheckFunction(term, first, second, result);
        return result;
    }

    private static int SignOf(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => Math.Sign(left.SequenceCompareTo(right));

    private BoundTerm Bind(Term term, MemberReader[] scopes)
    {
        if (term.Kind is TermKind.Member or TermKind.Key)
        {
            (MemberReader scope, QueryField field) = (scopes[term.Argument], term.Field!);
            scope.UsesKey |= term.Kind == TermKind.Key;
            return new BoundTerm(term, [])
            {
                Reader = scope,
                Node = term.Kind == TermKind.Member ? scope.Add(field) : null,
                Defaults = [.. field.Path.Select(step => StoredScalar.DefaultOf(field, step))],
            };
        }

        MemberReader? elements = term.IsLoop ? new MemberReader(_scratch, _entry) : null;
        _entry.HasLoops |= term.IsLoop;
        return new BoundTerm(
            term, [.. term.Operands.Select((operand, i) => Bind(operand, elements is null || i == 0 ? scopes : [.. scopes, elements]))])
        {
            Reader = elements,
            ExpectedJson = term is { Kind: TermKind.In, Keys: [var key], Operands: [{ Kind: TermKind.Member, Field.Type: FieldType.Text }] }
                && OrderedKey.TryReadPlainText(key, out ReadOnlySpan<byte> text) ? [(byte)'"', .. text, (byte)'"'] : null,
        };
    }

    /// <summary>Returns a member's JSON if it is a string without escapes, which can be compared as it is. Otherwise returns nothing.</summary>
    private ReadOnlySpan<byte> FindPlainString(BoundTerm member)
    {
        member.Reader!.Find(member.Node!, out QueryValue stored, ref _rules);
        ReadOnlySpan<byte> json = stored.Bytes;
        if (stored.Kind != ValueKind.Json || json is not [(byte)'"', ..] || json.Contains((byte)'\\'))
            return [];
        CountWork(TermBytes + json.Length);
        return json;
    }

    /// <summary>Removes the bytes from a position to the end of the stack of keys, and returns them.</summary>
    private ReadOnlySpan<byte> Pop(int start)
    {
        ReadOnlySpan<byte> top = _keys.Buffer.Span[start..];
        _keys.Buffer.Truncate(start);
        return top;
    }

    /// <summary>Finds a member's JSON or plain text. Returns the index of the first step that is missing, or -1.</summary>
    private int Find(BoundTerm member, out QueryValue stored)
    {
        int missing = member.Reader!.Find(member.Node!, out stored, ref _rules);
        CountWork(missing < 0 ? stored.Bytes.Length : member.Term.Field!.Path[missing].DefaultJson.Length);
        if (stored.Kind == ValueKind.Text && StoredScalar.IsJson(stored.Bytes, member.Term.Field!.Type))
        {
            ReadOnlySpan<byte> json = JsonScanner.Trim(stored.Bytes);
            stored.Bytes.Overlaps(json, out int start);
            stored = stored.Slice(start, json.Length).As(ValueKind.Json);
        }

        return missing;
    }

    private QueryValue Read(BoundTerm term, in QueryValue stored) =>
        stored.IsNull ? default : StoredScalar.Read(term.Term.Field!, stored, _scratch, ref _rules) is var value && NotesRounding
            ? NoteRounding(stored, value)
            : value;

    private QueryValue DefaultOf(BoundTerm member, int step)
    {
        _rules |= ReadingRules.Default;
        return member.Defaults[step] ?? throw new EvaluationException(
            $"it lacks '{member.Term.Field}', to which deserialization gives no constant value. Give the member a constant default, or " +
            "read and write the entries that lack it");
    }

    /// <summary>Appends the key of a member that is an exact number directly from its digits, which is faster and loses none.</summary>
    private bool TryWriteStoredNumber(BoundTerm term)
    {
        if (term.Kind != TermKind.Member || term.Term.Field!.Type != FieldType.Number || Find(term, out QueryValue stored) >= 0)
            return false;
        if (NotesRounding)
            Read(term, stored);
        return OrderedKey.TryWriteNumber(_keys.Buffer, stored.Bytes);
    }

    private QueryValue NoteRounding(in QueryValue stored, in QueryValue value)
    {
        const int AlwaysExactLength = 6;
        ReadOnlySpan<byte> text = stored.Bytes.Trim((byte)'"');
        int start = _keys.Buffer.Length;
        if (!value.IsNumber || (text.Length <= AlwaysExactLength && !text.ContainsAny((byte)'e', (byte)'E'))
            || !OrderedKey.TryWriteNumber(_keys.Buffer, text))
            return value;
        int end = _keys.Buffer.Length;
        _rules |= Differs(text, DoubleField) ? ReadingRules.DoubleRounding : ReadingRules.None;
        _rules |= Differs(text, SingleField) ? ReadingRules.SingleRounding : ReadingRules.None;
        Pop(start);
        return value;

        bool Differs(ReadOnlySpan<byte> digits, QueryField rounded)
        {
            OrderedKey.Write(_keys.Buffer, StoredScalar.Parse(rounded, digits, ref _rules));
            return !Pop(end).SequenceEqual(_keys.Buffer.Span[start..]);
        }
    }

    private QueryValue Compare(BoundTerm term)
    {
        ReadOnlySpan<byte> left = _scratch.Add(ValueKind.Key, KeyOf(term.Operands[0])).Bytes, right = KeyOf(term.Operands[1]);
        return term.Kind == TermKind.Compare || (OrderedKey.IsValue(left) && OrderedKey.IsValue(right))
            ? QueryValue.Of(SignOf(left, right))
            : default;
    }

    private QueryValue Rank(BoundTerm term)
    {
        int start = _keys.Buffer.Length;

        // A tag keeps the key apart from null, and from being empty.
        _keys.Buffer.Write(OrderedKey.AnyValue);
        foreach (BoundTerm level in term.Operands.AsSpan(term.Kind == TermKind.Ranked ? 1 : 0))
        {
            int length = KeyOf(level).Length;
            _keys.Buffer.Advance(length);
        }

        if (term.Kind == TermKind.Descending)
            OrderedKey.Invert(_keys.Buffer.WritableSpan[(start + 1)..]);
        return _scratch.Add(ValueKind.Key, Pop(start));
    }
}
