using System.Buffers.Binary;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Commands.Queries;

/// <summary>Evaluates a query on entries, and collects the rows of one slice. Reusable and not thread-safe.</summary>
internal sealed class RowCollector
{
    /// <summary>The size of the rows after which a slice ends.</summary>
    private const int MaxSliceBytes = 256 << 10;

    /// <summary>The number of list elements after which a slice ends.</summary>
    private const int MaxSliceSteps = 16 << 10;
    private const int MaxHashBytes = 16 << 20;

    private readonly ReusableBuffer _position = new();
    private readonly ReusableBuffer _body = new();
    private readonly Dictionary<byte[], QueryGroup> _groups = new(ByteOrder.Instance);
    private readonly TermEvaluator _evaluator = new();
    private readonly BoundTerm _filter;
    private readonly BoundTerm[] _order;
    private readonly BoundTerm[] _selected;
    private readonly BoundTerm[] _aggregated;
    private List<QueryRow> _rows = [];
    private long _bytes;
    private long _steps;

    public RowCollector(byte[] encodedQuery)
    {
        (EncodedQuery, Query) = (encodedQuery, Query.Decode(encodedQuery));
        (Plans, IsDescending) = (new QueryPlans(Query), Query.Order is [{ IsDescending: true }, ..]);
        _filter = _evaluator.Bind(Query.Filter);
        _order = [.. Query.Order.Select(level => _evaluator.Bind(level.Term))];
        _selected = [.. Query.Selected.Select(_evaluator.Bind)];
        _aggregated = [.. Query.Aggregated.Select(_evaluator.Bind)];
    }

    public byte[] EncodedQuery { get; }

    public Query Query { get; }

    public QueryPlans Plans { get; }

    /// <summary>Rows up to and including this position are skipped.</summary>
    public byte[] After { get; private set; } = [];

    /// <summary>Rows after this position are skipped, unless it is empty.</summary>
    public byte[] Bound { get; private set; } = [];

    public int RowCount => _rows.Count;

    public bool IsFull => _bytes >= MaxSliceBytes || _steps >= MaxSliceSteps;

    /// <summary>Whether entries that are equal in the query's order are in descending hash order.</summary>
    public bool IsDescending { get; }

    public void Begin(ReadOnlySpan<byte> after, ReadOnlySpan<byte> bound)
    {
        (After, Bound, _bytes, _steps) = (after.ToArray(), bound.ToArray(), 0, 0);
        _rows.Clear();
        _groups.Clear();
    }

    /// <summary>Begins a slice that shares the limits of the previous ones, whose rows have been taken.</summary>
    public void Continue(byte[] after) => After = after;

    /// <summary>Adds a live entry if it matches.</summary>
    /// <param name="key">The key.</param>
    /// <param name="entry">The entry.</param>
    /// <param name="hash">A working copy for reading hashes.</param>
    /// <param name="clockMs">The time that determines which fields have expired.</param>
    /// <exception cref="CommandException">The entry is not JSON, or a term has no value for it.</exception>
    public void Visit(ReadOnlySpan<byte> key, in EntryView entry, OpenCollection hash, long clockMs)
    {
        if (!Query.Considers(key))
            return;
        hash.ClockMs = clockMs;
        bool? isRead = entry.ReadFields(key, _evaluator, hash);
        if (isRead == false)
            throw NotJson(key);
        try
        {
            if (isRead == true && _evaluator.Holds(_filter))
                Add(key, entry, hash);
            _steps += _evaluator.Steps;
        }
        catch (EvaluationException failure)
        {
            throw new CommandException($"ERR The query cannot be evaluated for key '{CommandException.Quote(key)}': {failure.Message}");
        }
    }

    /// <summary>Counts a list element that was read for the slice outside of the query.</summary>
    public void CountStep() => _steps++;

    /// <summary>Returns all groups, or the first rows in the query's order.</summary>
    public List<QueryRow> TakeRows(int maxRows)
    {
        (List<QueryRow> rows, _rows) = (_rows, []);
        rows.Sort(static (a, b) => ByteOrder.Instance.Compare(a.Position, b.Position));
        if (rows.Count > maxRows)
            rows.RemoveRange(maxRows, rows.Count - maxRows);
        foreach ((byte[] position, QueryGroup group) in _groups)
        {
            _body.Clear();
            group.Write(_body.Buffer);
            rows.Add(new QueryRow(position, [], 0, default, _body.Buffer.Span.ToArray()));
        }

        _groups.Clear();
        return rows;
    }

    private static CommandException NotJson(ReadOnlySpan<byte> key) => new(
        $"NOTJSON The value of key '{CommandException.Quote(key)}' is not JSON, so the keyspace cannot be queried. Values of a type with " +
        "[GenerateSerializer] are stored in Orleans' binary form: store a type without that attribute, or move the key to another keyspace");

    private void Add(ReadOnlySpan<byte> key, in EntryView entry, OpenCollection hash)
    {
        _position.Clear();
        if (Query.Output == QueryOutput.Groups)
        {
            AddToGroup();
            return;
        }

        ReadOnlySpan<byte> position = PositionOf(key);
        if (position.SequenceCompareTo(After) <= 0 || (Bound.Length > 0 && position.SequenceCompareTo(Bound) > 0))
            return;
        _rows.Add(new QueryRow(position.ToArray(), key.ToArray(), entry.Version, entry.Type.Visible(), BodyOf(key, entry, hash)));
        _bytes += position.Length + key.Length + _rows[^1].Body.Length;
    }

    private ReadOnlySpan<byte> PositionOf(ReadOnlySpan<byte> key)
    {
        PooledBuffer position = _position.Buffer;
        for (int level = 0; level < _order.Length; level++)
        {
            int start = position.Length;
            position.Write(_evaluator.KeyOf(_order[level]));
            if (Query.Order[level].IsDescending)
                OrderedKey.Invert(position.WritableSpan[start..]);
        }

        int tieBreak = position.Length;
        BinaryPrimitives.WriteUInt64BigEndian(position.GetSpan(sizeof(ulong)), KeyHash.Compute(key));
        position.Advance(sizeof(ulong));
        OrderedKey.WriteText(position, key);
        if (IsDescending)
            OrderedKey.Invert(position.WritableSpan[tieBreak..]);
        return position.Span;
    }

    private byte[] BodyOf(ReadOnlySpan<byte> key, in EntryView entry, OpenCollection hash)
    {
        if (Query.Output == QueryOutput.Values && entry.Type == EntryType.String)
            return entry.Value.ToArray();
        _body.Clear();
        foreach (BoundTerm term in _selected)
            _body.Buffer.WriteBytes(_evaluator.ResultOf(term));
        if (Query.Output == QueryOutput.Values && entry.ValueBytes > MaxHashBytes)
            throw CommandException.Limit($"the hash '{CommandException.Quote(key)}' is too large to return from a query; select some of its fields");
        for (long rank = 0; Query.Output == QueryOutput.Values && rank < hash.Count; rank++)
        {
            if (hash.TryGetFieldAt(rank, out Item field))
                field.Write(_body.Buffer);
        }

        return _body.Buffer.Span.ToArray();
    }

    private void AddToGroup()
    {
        foreach (BoundTerm term in _selected)
            _position.Buffer.Write(_evaluator.KeyOf(term));
        ReadOnlySpan<byte> position = _position.Buffer.Span;
        if (!_groups.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(position, out QueryGroup? group))
        {
            group = new QueryGroup([.. _selected.Select(term => _evaluator.ResultOf(term).ToArray())], _aggregated.Length);
            _groups.Add(position.ToArray(), group);
            _bytes += 2 * position.Length;
        }

        group.Add(_evaluator, _aggregated);
    }
}
