using System.Runtime.InteropServices;

namespace Grid.Replication.Sessions;

/// <summary>The encoded results of one client's operations that changed nothing, ordered by number. Not thread-safe.</summary>
internal sealed class UnsettledResults
{
    private const int MaxSpareBytes = 16 << 10;

    private readonly List<Result> _results = [];

    /// <summary>The key hash of each result. Every write of the client searches them, which a list of its own lets it vectorize.</summary>
    private readonly List<uint> _hashes = [];
    private readonly List<byte> _bytes = [];
    private int _withOtherKeys;

    public int Count => _results.Count;

    /// <summary>The total size of the results.</summary>
    public int Bytes { get; private set; }

    public OperationKeys KeysAt(int index) => _results[index].Keys;

    public ReadOnlySpan<byte> ResultAt(int index) => CollectionsMarshal.AsSpan(_bytes).Slice(_results[index].Start, _results[index].Length);

    public void Add(in OperationKeys keys, ReadOnlySpan<byte> result)
    {
        // A call across shards can end after later operations, and a read can be sent again as a new one.
        int index = CountBelow(keys.Number);
        if (index < Count && KeysAt(index).Number == keys.Number)
            RemoveAt(index);
        int start = _bytes.Count;
        _bytes.AddRange(result);
        _results.Insert(index, new Result(keys, start, result.Length));
        _hashes.Insert(index, keys.Hash);
        _withOtherKeys += keys.Others != 0 ? 1 : 0;
        Bytes += result.Length;
    }

    /// <summary>Returns false only if no result with a lower number shares a key with an operation.</summary>
    public bool MayPrecede(in OperationKeys later) =>
        CountBelow(later.Number) is > 0 and var count
        && (later.Others != 0 || _withOtherKeys > 0 || CollectionsMarshal.AsSpan(_hashes)[..count].Contains(later.Hash));

    /// <summary>Lists, from the last to the first, the indexes of the results that must precede an operation or each other.</summary>
    public void FindPreceding(OperationKeys later, List<int> indexes)
    {
        indexes.Clear();
        for (int index = CountBelow(later.Number) - 1; index >= 0; index--)
        {
            OperationKeys keys = KeysAt(index);
            if (!keys.MayOverlap(later))
                continue;
            indexes.Add(index);
            if (keys.Others != 0)
                later = later with { Others = later.Others | keys.Others | OtherKeys.Of(keys.Hash) };
        }
    }

    public void RemoveAt(int index) => RemoveRange(index, 1);

    public void RemoveFrom(long number)
    {
        int kept = CountBelow(number);
        RemoveRange(kept, Count - kept);
    }

    public void RemoveBelow(long number)
    {
        if (Count > 0 && KeysAt(0).Number < number)
            RemoveRange(0, CountBelow(number));
    }

    /// <summary>Releases the memory of large results that have been removed.</summary>
    public void TrimExcess()
    {
        if (_bytes.Capacity > MaxSpareBytes + (4L * _bytes.Count))
            _bytes.TrimExcess();
    }

    private int CountBelow(long number)
    {
        if (Count == 0 || _results[^1].Keys.Number < number)
            return Count;
        int low = 0;
        for (int high = Count; low < high;)
        {
            int middle = (low + high) >>> 1;
            if (KeysAt(middle).Number < number)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    private void RemoveRange(int first, int count)
    {
        foreach (ref readonly Result result in CollectionsMarshal.AsSpan(_results).Slice(first, count))
        {
            Bytes -= result.Length;
            _withOtherKeys -= result.Keys.Others != 0 ? 1 : 0;
        }

        _results.RemoveRange(first, count);
        _hashes.RemoveRange(first, count);
        if (_bytes.Count > 2 * Bytes)
            Compact();
    }

    /// <summary>Closes the gaps that removed results have left.</summary>
    private void Compact()
    {
        Span<Result> results = CollectionsMarshal.AsSpan(_results);
        Span<byte> bytes = CollectionsMarshal.AsSpan(_bytes);
        bool isInOrder = true;
        for (int i = 1; i < results.Length; i++)
            isInOrder &= results[i - 1].Start < results[i].Start;
        ReadOnlySpan<byte> source = isInOrder ? bytes : bytes.ToArray();
        int end = 0;
        foreach (ref Result result in results)
        {
            source.Slice(result.Start, result.Length).CopyTo(bytes[end..]);
            result = result with { Start = end };
            end += result.Length;
        }

        CollectionsMarshal.SetCount(_bytes, end);
    }

    private readonly record struct Result(OperationKeys Keys, int Start, int Length);
}
