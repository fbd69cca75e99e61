using System.Buffers.Text;
using System.Globalization;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>The aggregates of the entries with equal values in the selected terms. Shards compute parts, and the client merges them.</summary>
internal sealed class QueryGroup(byte[][] keyResults, int aggregates)
{
    /// <summary>The <see cref="TermEvaluator.ResultOf">result</see> of each selected term.</summary>
    public byte[][] KeyResults { get; } = keyResults;

    public long Count { get; private set; }

    /// <summary>One aggregate for each of <see cref="Query.Aggregated"/>.</summary>
    public Aggregate[] Aggregates { get; } = [.. Enumerable.Range(0, aggregates).Select(static _ => new Aggregate())];

    /// <exception cref="MalformedException">The group is incomplete.</exception>
    public static QueryGroup Read(ReadOnlySpan<byte> bytes, Query query)
    {
        SpanReader reader = new(bytes);
        QueryGroup group = new(new byte[query.Selected.Count][], query.Aggregated.Count) { Count = reader.ReadInt64() };
        for (int i = 0; i < group.KeyResults.Length; i++)
            group.KeyResults[i] = reader.ReadBytes().ToArray();
        foreach (Aggregate aggregate in group.Aggregates)
            aggregate.Read(ref reader);
        return group;
    }

    /// <summary>Adds the entry that <paramref name="entry"/> read last.</summary>
    public void Add(TermEvaluator entry, BoundTerm[] aggregated)
    {
        Count++;
        for (int i = 0; i < Aggregates.Length; i++)
            Aggregates[i].Add(entry, aggregated[i]);
    }

    public void Merge(QueryGroup other)
    {
        Count += other.Count;
        for (int i = 0; i < Aggregates.Length; i++)
            Aggregates[i].Merge(other.Aggregates[i]);
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteInt64(Count);
        foreach (byte[] result in KeyResults)
            buffer.WriteBytes(result);
        foreach (Aggregate aggregate in Aggregates)
            aggregate.Write(buffer);
    }
}

/// <summary>The sum, minimum and maximum of a term's values other than null.</summary>
internal sealed class Aggregate
{
    private (byte[] Key, byte[] Result) _min = ([], []);
    private (byte[] Key, byte[] Result) _max = ([], []);

    /// <summary>The number of values.</summary>
    public long Count { get; private set; }

    /// <summary>The exact sum, or null if it is out of range or a value is a floating-point number.</summary>
    public decimal? ExactSum { get; private set; } = 0;

    public double Sum { get; private set; }

    /// <summary>The ordered key and the <see cref="TermEvaluator.ResultOf">result</see> of the minimum.</summary>
    public (byte[] Key, byte[] Result) Min => _min;

    public (byte[] Key, byte[] Result) Max => _max;

    public void Add(TermEvaluator entry, BoundTerm term)
    {
        ReadOnlySpan<byte> key = entry.KeyOf(term, out QueryValue value);
        if (value.IsNull)
            return;
        if (Count++ == 0 || key.SequenceCompareTo(_min.Key) < 0 || key.SequenceCompareTo(_max.Key) > 0)
            Extend((key.ToArray(), entry.ResultOf(term).ToArray()));
        if (!value.IsNumber)
            return;
        Sum += value.Double;
        AddExactly(value.IsFloatingPoint ? null : value.Decimal);
    }

    public void Merge(Aggregate other)
    {
        if (other.Count == 0)
            return;
        Extend(other._min);
        Extend(other._max);
        Count += other.Count;
        Sum += other.Sum;
        AddExactly(other.ExactSum);
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteInt64(Count);
        buffer.WriteUInt64(BitConverter.DoubleToUInt64Bits(Sum));
        buffer.WriteText(ExactSum?.ToString(CultureInfo.InvariantCulture) ?? "");
        foreach (byte[] bytes in (ReadOnlySpan<byte[]>)[_min.Key, _min.Result, _max.Key, _max.Result])
            buffer.WriteBytes(bytes);
    }

    public void Read(ref SpanReader reader)
    {
        Count = reader.ReadInt64();
        Sum = BitConverter.UInt64BitsToDouble(reader.ReadUInt64());
        ExactSum = Utf8Parser.TryParse(reader.ReadBytes(), out decimal exact, out _) ? exact : null;
        _min = (reader.ReadBytes().ToArray(), reader.ReadBytes().ToArray());
        _max = (reader.ReadBytes().ToArray(), reader.ReadBytes().ToArray());
    }

    private void Extend((byte[] Key, byte[] Result) value)
    {
        if (_min.Key.Length == 0 || ByteOrder.Instance.Compare(value.Key, _min.Key) < 0)
            _min = value;
        if (ByteOrder.Instance.Compare(value.Key, _max.Key) > 0)
            _max = value;
    }

    private void AddExactly(decimal? value)
    {
        try
        {
            ExactSum += value;
        }
        catch (OverflowException)
        {
            ExactSum = null;
        }
    }
}
