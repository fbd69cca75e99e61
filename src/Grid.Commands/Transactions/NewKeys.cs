using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Commands;

namespace Grid.Commands.Transactions;

/// <summary>Finds the keys of a command in a collection.</summary>
internal interface IKeySearch
{
    /// <summary>Returns whether a key exists, and the number of lower keys.</summary>
    bool Find(ReadOnlySpan<byte> key, out long rank);
}

/// <summary>
/// Sorts the keys that one command adds to a collection. If the command finds all their ranks first and inserts them in ascending order,
/// it needs no draft, and a new collection is built in one step.
/// </summary>
/// <remarks>A key is identified by its index among the command's keys. An instance is reusable.</remarks>
internal sealed class NewKeys
{
    /// <summary>Fewer keys are inserted as fast one by one, with <see cref="PendingEdits"/>.</summary>
    public const int MinKeys = 8;

    /// <summary>Limits the memory and the time of one sort. A command inserts any further keys one by one.</summary>
    public const int MaxKeys = 1 << 16;

    /// <summary>A word has this many bytes of a key, and then the number of remaining bytes up to 8.</summary>
    private const int BytesPerWord = sizeof(ulong) - 1;

    private readonly Stack<Run> _runs = new();
    private long[] _ranks = new long[MinKeys];
    private ulong[] _words = [];
    private int[] _order = [];
    private int _count;

    public int Capacity => _ranks.Length;

    public long RankOf(int key) => _ranks[key];

    /// <summary>Finds the ranks of the keys before the first one that exists or repeats. Returns those keys in ascending order.</summary>
    /// <param name="search">The collection.</param>
    /// <param name="arguments">The arguments, starting with the first key.</param>
    /// <param name="count">The number of keys in the arguments.</param>
    /// <param name="stride">The distance between two keys in the arguments.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<int> Collect<TSearch>(TSearch search, CommandArguments arguments, int count, int stride)
        where TSearch : struct, IKeySearch
    {
        int maxCount = Math.Min(count, MaxKeys);
        int key = 0;
        for (; key < maxCount && !search.Find(arguments[key * stride], out long rank); key++)
        {
            if (key == _ranks.Length)
                Array.Resize(ref _ranks, 2 * key);
            _ranks[key] = rank;
        }

        _count = key;
        return Sort(arguments, stride);
    }

    /// <summary>Returns the keys in ascending order. It leaves out the first one that repeats an earlier one, and all after it.</summary>
    private ReadOnlySpan<int> Sort(CommandArguments arguments, int stride)
    {
        if (_order.Length < _count)
        {
            _words = new ulong[Capacity];
            _order = new int[Capacity];
        }

        Span<int> order = _order.AsSpan(0, _count);
        for (int key = 0; key < order.Length; key++)
            order[key] = key;
        if (_count > 1)
            _runs.Push(new Run(0, _count, SharedBytes: 0));
        while (_runs.TryPop(out Run run))
            SortRun(run, arguments, stride);
        int kept = 0;
        foreach (int key in order)
        {
            if (key < _count)
                order[kept++] = key;
        }

        return order[..kept];
    }

    /// <summary>Sorts by the first word that differs, and leaves the keys with equal words to later runs.</summary>
    private void SortRun(Run run, CommandArguments arguments, int stride)
    {
        Span<int> order = _order.AsSpan(run.Start, run.Length);
        Span<ulong> words = _words.AsSpan(run.Start, run.Length);
        ReadOnlySpan<byte> shared = arguments[order[0] * stride][run.SharedBytes..];
        for (int i = 1; i < order.Length && !shared.IsEmpty; i++)
            shared = shared[..shared.CommonPrefixLength(arguments[order[i] * stride][run.SharedBytes..])];
        int offset = run.SharedBytes + shared.Length;
        for (int i = 0; i < order.Length; i++)
            words[i] = WordOf(arguments[order[i] * stride][offset..]);
        words.Sort(order);
        for (int start = 0, end = 1; start < words.Length; start = end++)
        {
            while (end < words.Length && words[end] == words[start])
                end++;
            if (end - start == 1)
                continue;
            if ((byte)words[start] > BytesPerWord)
            {
                _runs.Push(new Run(run.Start + start, end - start, offset + BytesPerWord));
                continue;
            }

            // These keys are equal.
            order[start..end].Sort();
            _count = Math.Min(_count, order[start + 1]);
        }
    }

    private static ulong WordOf(ReadOnlySpan<byte> rest)
    {
        if (rest.Length > BytesPerWord)
            return (BinaryPrimitives.ReadUInt64BigEndian(rest) & ~(ulong)byte.MaxValue) | sizeof(ulong);
        ulong word = (uint)rest.Length;
        for (int i = 0; i < rest.Length; i++)
            word |= (ulong)rest[i] << (8 * (BytesPerWord - i));
        return word;
    }

    /// <summary>A range of the order whose keys start with the same bytes.</summary>
    private readonly record struct Run(int Start, int Length, int SharedBytes);
}
