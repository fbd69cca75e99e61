using System.Numerics;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage.Collections;

namespace Grid.Storage.SecondaryIndexes;

/// <summary>
/// One copy's index of a keyspace's entries. An item's key is the ordered keys of the columns, the big-endian hash of the entry's key, and
/// that key as terminated text. Its value is the entry's key.
/// </summary>
/// <remarks>No snapshot includes an index, so its nodes are never shared.</remarks>
internal sealed class SecondaryIndex(IndexDefinition definition, NodeHeap heap, TreeEditor editor)
{
    /// <summary>A query searches this index in every shard, so a reader prefetches as it would in a tree of their combined size.</summary>
    private const int TreesSharingCache = 16;

    /// <summary>A tree with fewer items has one or two nodes, so a filter would not be faster.</summary>
    private const int MinFilteredItems = 64;

    /// <summary>For each bit of each column's <see cref="ReadingRules"/>, the number of entries for which it is set.</summary>
    private readonly long[] _ruleCounts = new long[8 * definition.Columns.Count];
    private Tree _tree;
    private ValueFilter? _filter;
    private bool _hasTree;
    private long _unreadable;
    private long _changes;

    public IndexDefinition Definition => definition;

    public IndexItems Items { get; } = new(definition);

    /// <summary>Whether the index covers all entries.</summary>
    public bool IsReady { get; set; }

    /// <summary>Until the index is ready, it covers the entries with a lower hash.</summary>
    public ulong BuiltTo { get; set; }

    /// <summary>Changes with the items, the rules and the addresses of nodes, so that a reader can tell whether it is still valid.</summary>
    public long Version => _changes + heap.Moves;

    public long Count => _tree.Count;

    public long Bytes => _tree.Bytes;

    /// <summary>The <see cref="RulesOf"/> all columns, as one byte for each.</summary>
    public ulong Rules { get; private set; }

    /// <summary>Whether a column has no value for some entry. The items of such entries sort before null.</summary>
    public bool HasUnreadableEntries => _unreadable > 0;

    /// <summary>Returns a reader that is valid until the next mutation. It must not be used while the index is empty.</summary>
    public TreeReader Read() => new(_tree with { Bytes = _tree.Bytes * TreesSharingCache }, heap);

    /// <summary>Returns the number of items with a lower key.</summary>
    public long RankOf(ReadOnlySpan<byte> itemKey)
    {
        long rank = 0;
        if (_hasTree)
            Read().Find(itemKey, out rank);
        return rank;
    }

    /// <summary>Returns false only if no item has these ordered keys of all columns. An index has a filter only after it was asked.</summary>
    public bool MayContain(ReadOnlySpan<byte> values) => Count < MinFilteredItems || (_filter ??= new(Count)).MayContain(values, this);

    public bool Covers(ulong hash) => IsReady || hash < BuiltTo;

    /// <summary>Returns the rules on which a column's value depends for at least one entry.</summary>
    public ReadingRules RulesOf(int column) => (ReadingRules)(byte)(Rules >> (8 * column));

    /// <summary>Adds or subtracts the rules that <see cref="IndexItems"/> returned for an entry.</summary>
    public void CountRules(ulong rules, int change)
    {
        _changes++;
        for (; rules != 0; rules &= rules - 1)
        {
            int bit = BitOperations.TrailingZeroCount(rules);
            Rules = (_ruleCounts[bit] += change) > 0 ? Rules | (1UL << bit) : Rules & ~(1UL << bit);
        }
    }

    /// <summary>Adds an item, unless another element of the same array has already added it.</summary>
    public void Add(Item item)
    {
        _changes++;
        heap.BeginMutation(version: 0, firstPrivateVersion: 0);
        if (!_hasTree)
            (_tree, _hasTree) = (editor.Create(), true);
        if (Read().Find(item.Key, out long rank))
            return;
        heap.Reserve(_tree);
        editor.Apply(ref _tree, ItemEdit.Insert(rank, item));
        if (IsUnreadable(item.Key))
            _unreadable++;
        else if (_filter is { IsFull: true })
            _filter = null;
        else
            _filter?.Add(item);
    }

    public void Remove(ReadOnlySpan<byte> itemKey)
    {
        _changes++;
        heap.BeginMutation(version: 0, firstPrivateVersion: 0);
        if (!_hasTree || !Read().Find(itemKey, out long rank))
            return;
        _unreadable -= IsUnreadable(itemKey) ? 1 : 0;
        editor.Apply(ref _tree, ItemEdit.Remove(rank, 1));
    }

    /// <summary>Drops all items. The heap frees them gradually.</summary>
    public void Reset(bool isReady)
    {
        _changes++;
        if (_hasTree)
            heap.Abandon(_tree);
        (_tree, _hasTree, IsReady, BuiltTo, Rules, _unreadable) = (default, false, isReady, 0, 0, 0);
        _filter = null;
        Array.Clear(_ruleCounts);
    }

    private static bool IsUnreadable(ReadOnlySpan<byte> itemKey) => itemKey[0] < OrderedKey.Null[0];
}
