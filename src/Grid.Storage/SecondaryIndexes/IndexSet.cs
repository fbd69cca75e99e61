using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Storage.Collections;

namespace Grid.Storage.SecondaryIndexes;

/// <summary>Builds a keyspace's indexes and keeps them equal to its entries. An index that runs out of memory is built again.</summary>
internal sealed class IndexSet : IEntrySink
{
    private readonly Keyspace _keyspace;
    private readonly OpenCollection _hash;

    /// <summary>For each index, the item keys of the entry that is changing, each with a varint length, and the rules that mattered.</summary>
    private readonly (ReusableBuffer Items, ulong Rules)[] _before;
    private readonly ReusableBuffer _after = new();
    private int _building;

    public IndexSet(Keyspace keyspace, OpenCollection hash, SecondaryIndex[] indexes)
    {
        (_keyspace, _hash, All) = (keyspace, hash, indexes);
        _before = [.. indexes.Select(static _ => (new ReusableBuffer(), 0UL))];
    }

    public SecondaryIndex[] All { get; }

    public long Bytes
    {
        get
        {
            long bytes = 0;
            foreach (SecondaryIndex index in All)
                bytes += index.Bytes;
            return bytes;
        }
    }

    /// <summary>Notes the items of an entry that is about to change. It changes nothing.</summary>
    public void BeforeChange(ReadOnlySpan<byte> key, ulong hash)
    {
        bool exists = TryFind(key, hash, out EntryView entry);
        for (int i = 0; i < All.Length; i++)
            _before[i].Rules = WriteItems(_before[i].Items, All[i], exists, key, hash, entry);
    }

    /// <summary>Replaces the items that <see cref="BeforeChange"/> noted. It does not fail, because the entry has already changed.</summary>
    public void AfterChange(ReadOnlySpan<byte> key, ulong hash)
    {
        try
        {
            bool exists = TryFind(key, hash, out EntryView entry);
            for (int i = 0; i < All.Length; i++)
            {
                if (!All[i].Covers(hash))
                    continue;
                All[i].CountRules(_before[i].Rules, -1);
                All[i].CountRules(WriteItems(_after, All[i], exists, key, hash, entry), 1);
                if (_after.Buffer.Span.SequenceEqual(_before[i].Items.Buffer.Span))
                    continue;
                for (SpanReader old = new(_before[i].Items.Buffer.Span); old.Remaining > 0;)
                    All[i].Remove(old.ReadBytes());
                AddItems(All[i], key);
            }
        }
        catch (OutOfMemoryException)
        {
            Reset(areReady: false);
        }
    }

    /// <summary>Adds up to <paramref name="maxEntries"/> entries to an index that is not ready. Returns whether there was one.</summary>
    public bool Build(int maxEntries)
    {
        _building = Array.FindIndex(All, static index => !index.IsReady);
        if (_building < 0)
            return false;
        SecondaryIndex index = All[_building];
        try
        {
            index.BuiltTo = _keyspace.Scan(index.BuiltTo, maxEntries, maxEntries << 10, nowMs: 0, this);
            index.IsReady = index.BuiltTo == 0;
        }
        catch (OutOfMemoryException)
        {
            index.Reset(isReady: false);
        }

        return true;
    }

    public void Reset(bool areReady)
    {
        foreach (SecondaryIndex index in All)
            index.Reset(areReady);
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        All[_building].CountRules(WriteItems(_after, All[_building], exists: true, key, KeyHash.Compute(key), entry), 1);
        AddItems(All[_building], key);
    }

    private void AddItems(SecondaryIndex index, ReadOnlySpan<byte> key)
    {
        for (SpanReader items = new(_after.Buffer.Span); items.Remaining > 0;)
            index.Add(new Item(items.ReadBytes(), key));
    }

    /// <summary>Reads an entry even if it has expired, because an index does not depend on the time.</summary>
    private bool TryFind(ReadOnlySpan<byte> key, ulong hash, out EntryView entry) =>
        _keyspace.Lookup(key, hash, nowMs: 0, out entry) != EntryState.Missing;

    private ulong WriteItems(ReusableBuffer items, SecondaryIndex index, bool exists, ReadOnlySpan<byte> key, ulong hash, in EntryView entry)
    {
        items.Clear();
        return exists ? index.Items.Write(items.Buffer, key, hash, entry, _hash) : 0;
    }
}
