using System.IO.Hashing;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage.Collections;

namespace Grid.Storage.SecondaryIndexes;

/// <summary>
/// A Bloom filter of the column values of an index's items. Most shards have no item for a selective equality, and the filter shows that
/// with one cache miss, where a search has several. Not thread-safe.
/// </summary>
/// <remarks>
/// Lookups fill it in small steps. It cannot forget values, so its index drops it when it is full. It takes 1.5 bytes for each item.
/// </remarks>
/// <param name="items">The number of items that the index has.</param>
internal sealed class ValueFilter(long items)
{
    private const int ItemsPerStep = 256;

    /// <summary>With three bits for each value, a full filter gives about 4% of false positives.</summary>
    private const int ValuesPerWord = 8;

    private readonly ulong[] _words = new ulong[(items * 3 / 2 / ValuesPerWord) + 1];

    /// <summary>The key from which the filter can lack items, or null if it has them all.</summary>
    private byte[]? _filledTo = OrderedKey.Null.ToArray();
    private long _values;

    public bool IsFull => _values > (long)_words.Length * ValuesPerWord;

    /// <summary>Adds an item of an entry whose columns have values.</summary>
    public void Add(Item item)
    {
        ref ulong word = ref Locate(item.Key[..^(sizeof(ulong) + OrderedKey.LengthOfText(item.Value))], out ulong bits);
        _values += (word & bits) == bits ? 0 : 1;
        word |= bits;
    }

    /// <summary>Returns false only if no item of the index has these ordered keys of all columns.</summary>
    public bool MayContain(ReadOnlySpan<byte> values, SecondaryIndex index)
    {
        if (_filledTo is null)
            return (Locate(values, out ulong bits) & bits) == bits;
        TreeReader tree = index.Read();
        tree.Find(_filledTo, out long rank);
        for (long end = Math.Min(rank + ItemsPerStep, index.Count); rank < end; rank++)
            Add(tree.At(rank));
        _filledTo = rank < index.Count ? tree.At(rank).Key.ToArray() : null;
        return true;
    }

    private ref ulong Locate(ReadOnlySpan<byte> values, out ulong bits)
    {
        ulong hash = XxHash3.HashToUInt64(values);
        bits = (1UL << (int)hash) | (1UL << (int)(hash >> 6)) | (1UL << (int)(hash >> 12));
        return ref _words[Math.BigMul(hash, (ulong)_words.Length, out _)];
    }
}
