using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Replication.Primary.Execution;

/// <summary>Removes the expired fields of hashes that have other fields too, and logs each removal as an ordinary edit.</summary>
internal sealed class ExpiredFieldRemover(PrimaryTerm term, EntryWriter entries)
{
    /// <summary>This many removals take a few milliseconds.</summary>
    private const int MaxSliceFields = 2048;

    private readonly ReusableBuffer _key = new();
    private readonly ReusableBuffer _edits = new();
    private readonly ReusableBuffer _change = new();
    private readonly List<long> _ranks = [];
    private OpenCollection? _hash;
    private int _removed;

    /// <summary>Whether the slice has reached its limit, so that expired fields may remain.</summary>
    public bool IsSliceFull => _removed == MaxSliceFields;

    public void BeginSlice() => _removed = 0;

    /// <returns>False if there was no memory for the mutation.</returns>
    public bool Remove(PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, long nowMs)
    {
        ulong keyHash = KeyHash.Compute(key);
        if (IsSliceFull || keyspace.Data.Lookup(key, keyHash, nowMs, out EntryView entry) != EntryState.Live || !FindExpired(entry, nowMs))
            return true;

        // From the end, so that no removal shifts a later one. The time items are the first ones.
        _ranks.Sort();
        for (int i = _ranks.Count - 1; i >= 0; i--)
            ItemEdit.Remove(_ranks[i], 1).Write(_edits.Buffer);
        ItemEdit.Remove(0, _ranks.Count).Write(_edits.Buffer);
        new KeyChange { Kind = KeyChangeKind.Edit, Keyspace = keyspace.Data.Id, Key = key, ExpiryUnixMs = entry.ExpiryUnixMs, Body = _edits.Buffer.Span }
            .Write(_change.Buffer);
        new KeyChange { Kind = KeyChangeKind.Events, Keyspace = keyspace.Data.Id, Key = key, Body = "hhexpired "u8 }.Write(_change.Buffer);
        long offset = entries.AppendCompound(keyspace, keyHash, _change.Buffer.Span, origin: default, result: 0, reply: []);
        _removed += _ranks.Count;
        _edits.Clear();
        _change.Clear();
        return offset != PrimaryTerm.NoMemory;
    }

    /// <summary>Collects the ranks of the expired fields' items, and returns whether there are any.</summary>
    private bool FindExpired(in EntryView entry, long nowMs)
    {
        OpenCollection hash = _hash ??= term.Copy.Store.CreateOpenCollection();
        hash.Open(entry);
        _ranks.Clear();
        while (_removed + _ranks.Count < MaxSliceFields && hash.At(_ranks.Count) is var item
            && ExpiringHashLayout.IsTimeItem(item) && ExpiringHashLayout.HasExpired(item, nowMs))
        {
            hash.Find(ExpiringHashLayout.FieldKey(_key.Buffer.GetSpan(item.Key.Length), ExpiringHashLayout.FieldOf(item)), out long rank);
            _ranks.Add(rank);
        }

        _key.Clear();
        return _ranks.Count > 0;
    }
}
