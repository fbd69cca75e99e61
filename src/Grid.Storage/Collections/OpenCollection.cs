using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Queries;

namespace Grid.Storage.Collections;

/// <summary>
/// A reusable working copy of a collection's record value. It reads and edits the items in any representation, and converts between a
/// packed collection and a tree.
/// </summary>
/// <remarks>
/// Whether edits change the store's trees or a draft depends on the state of the <see cref="NodeHeap"/>. Open it again after the store has
/// changed, because it reads the store in place.
/// </remarks>
internal sealed partial class OpenCollection(NodeHeap heap, TreeEditor editor) : IHashFields
{
    /// <summary>A tree this small is packed again. The limits are well below those for packing, so the forms do not alternate.</summary>
    private const int SmallTreeBytes = 1536;
    private const int SmallTreeItems = 512;
    private const int SmallSortedSetBytes = 14 << 10;
    private const int SmallSortedSetItems = 2 * 112;

    private readonly PackedRows _packed = new();
    private readonly ArrayBufferWriter<byte> _fieldKey = new();
    private byte[] _handle = new byte[StoredCollection.TreeLength];
    private Tree _tree;
    private TreeReader _reader = new(default, heap);
    private SearchBatch? _searches;

    public EntryType Type { get; private set; }

    public bool IsTree { get; private set; }

    public ref readonly Tree Tree => ref _tree;

    /// <summary>The time up to which <see cref="IHashFields"/> treats fields as expired. With 0, it shows all stored fields.</summary>
    public long ClockMs { get; set; }

    public long Count => IsTree ? _tree.Count : IsSortedSet ? SortedSet.Count : _packed.Count;

    /// <summary>Whether this is a packed collection whose record is up to date, because no edit has needed a copy.</summary>
    public bool IsInRecord => !IsTree && _packed.IsInRecord;

    public bool HasIntegerKeys => !IsTree && _packed.HasIntegerKeys;

    /// <summary>Whether this is a tree that has become small enough for <see cref="TryPack"/>.</summary>
    public bool IsSmallTree => IsTree && _tree.Count > 0 && (IsSortedSet
        ? _tree.DecodedBytes <= SmallSortedSetBytes && _tree.Count <= SmallSortedSetItems
        : (IsStream ? DecodedStreamBytes : _tree.DecodedBytes) <= SmallTreeBytes && _tree.Count <= SmallTreeItems);

    /// <summary>The record value that represents the current contents.</summary>
    public ReadOnlySpan<byte> Stored
    {
        get
        {
            if (!IsTree)
                return _packed.Stored;
            int length = TreeValueLength;
            if (_handle.Length < length)
                _handle = new byte[length];
            WriteTreeValue(_handle);
            return _handle.AsSpan(0, length);
        }
    }

    /// <summary>The length of <see cref="Stored"/> for a tree.</summary>
    public int TreeValueLength => StoredCollection.TreeLength + (IsStream ? Stream.Dictionary.Stored.Length : 0);

    private bool IsSortedSet => Type == EntryType.SortedSet;

    private PackedSortedSet SortedSet => field ??= new PackedSortedSet(_packed);

    public void Create(EntryType type)
    {
        Type = type;
        IsTree = false;
        _packed.Create(type);
    }

    public void Open(in EntryView entry)
    {
        StoredCollection stored = new(entry.Stored);
        Type = stored.Type;
        IsTree = stored.IsTree;
        if (!IsTree)
        {
            _packed.Open(entry.Stored, entry.IsPinned);
            return;
        }

        _tree = stored.Tree;
        _reader.Reset(_tree);
        if (IsStream)
            Stream.Dictionary.Open(stored.StreamDictionary);
    }

    /// <summary>Writes the <see cref="TreeValueLength"/> bytes of <see cref="Stored"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteTreeValue(Span<byte> destination)
    {
        MemoryMarshal.Write(destination, (ushort)((int)Type | StoredCollection.TreeFlag));
        MemoryMarshal.Write(destination[StoredCollection.HeaderBytes..], in _tree);
        if (IsStream)
            Stream.Dictionary.Stored.CopyTo(destination[StoredCollection.TreeLength..]);
    }

    /// <inheritdoc cref="TreeReader.Find"/>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        if (IsTree)
            return _reader.Find(IsStream && StreamKeys.IsEncoded(key) ? Stream.EncodeSearchKey(key) : key, out rank);
        bool isFound = IsSortedSet ? SortedSet.Find(key, out int row) : _packed.Find(key, out row);
        rank = row;
        return isFound;
    }

    /// <summary>Returns an empty batch for the keys that <see cref="Find"/> will get next, or null if it would save no time.</summary>
    /// <remarks>The batch is valid until the next edit.</remarks>
    public SearchBatch? SearchAhead()
    {
        if (!IsTree || _tree.Level == 0 || _tree.HasSharedMembers)
            return null;
        _reader.SearchAhead(_searches ??= new SearchBatch(heap));
        return _searches;
    }

    /// <summary>Returns the item at a rank. Its spans are valid until the next edit or, for a stream's entry, the next read.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There is no such item.</exception>
    public Item At(long rank)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((ulong)rank, (ulong)Count, nameof(rank));
        if (IsTree)
            return IsStream ? StreamItemAt(rank) : _reader.At(rank);
        return IsSortedSet ? SortedSet.At((int)rank) : _packed.At((int)rank);
    }

    /// <summary>Returns the key at a rank of a collection that <see cref="HasIntegerKeys"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There is no such item.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long IntegerKeyAt(long rank)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((ulong)rank, (ulong)_packed.Count, nameof(rank));
        return _packed.IntegerKeyAt((int)rank);
    }

    /// <summary>Returns the member and score of a sorted set's item. This is faster than <see cref="At"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There is no such item.</exception>
    public ReadOnlySpan<byte> MemberAt(long rank, out double score)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((ulong)rank, (ulong)Count, nameof(rank));
        return IsTree ? _reader.MemberAt(rank, out score) : SortedSet.MemberAt((int)rank, out score);
    }

    bool IHashFields.TryGetField(scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value)
    {
        value = default;
        if (Type == ExpiringHashLayout.Type)
            name = ExpiringHashLayout.FieldKey(_fieldKey.GetSpan(1 + name.Length), name);
        if (!Find(name, out long rank) || !TryGetFieldAt(rank, out Item field))
            return false;
        value = field.Value;
        return true;
    }

    /// <summary>Gets the field and value at a rank of a hash in either layout. Returns false if the item is not a live field.</summary>
    public bool TryGetFieldAt(long rank, out Item field)
    {
        field = At(rank);
        if (Type != ExpiringHashLayout.Type)
            return true;
        if (!ExpiringHashLayout.IsFieldItem(field) || ExpiringHashLayout.HasExpired(field, ClockMs))
            return false;
        field = ExpiringHashLayout.ToPlain(field);
        return true;
    }

    /// <summary>
    /// Allocates the memory that an edit of a tree needs, so that <see cref="Apply"/> cannot fail. For a stream, it can change
    /// <see cref="TreeValueLength"/>.
    /// </summary>
    /// <exception cref="MalformedException">The edit's rank is out of range.</exception>
    public void Prepare(in ItemEdit edit) => TryPrepare(edit, canResize: true);

    /// <summary>Like <see cref="Prepare"/>, but returns false if <see cref="TreeValueLength"/> might change and must not.</summary>
    /// <exception cref="MalformedException">The edit's rank is out of range.</exception>
    public bool TryPrepare(in ItemEdit edit, bool canResize)
    {
        if (!edit.Fits(Count))
            throw new MalformedException($"An edit at rank {edit.Rank} does not fit a collection of {Count} items.");
        if (!IsTree)
            return true;
        _isEditEncoded = IsStream && StreamCodec.MayChange(edit.Item);
        if (_isEditEncoded && !TryEncode(edit, canResize))
            return false;
        heap.Reserve(_tree);
        Item item = _isEditEncoded ? Stream.Encoded(edit.Item) : edit.Item;

        // Finding the key of a replaced item takes a search. In a store without blobs, no key can make a short value need one.
        bool needsKey = edit.Kind == ItemEditKind.Replace && (heap.Blobs.Bytes > 0 || item.Value.Length > Cell.MaxShortValueBytes);
        if (needsKey)
            item = new Item(_reader.At(edit.Rank).Key, item.Value);
        if (Cell.NeedsBlob(item) && !_tree.Shares(item))
            heap.Blobs.Reserve(item);
        return true;
    }

    /// <summary>Applies a prepared edit. If converting to a tree runs out of memory, nothing changes.</summary>
    public void Apply(in ItemEdit edit, bool mayEditRecord = false)
    {
        if (IsTree)
        {
            if (_isEditEncoded)
                editor.Apply(ref _tree, EncodedEdit(edit));
            else
                editor.Apply(ref _tree, edit);
            _reader.Reset(_tree);
        }
        else if (!TryApplyPacked(edit, mayEditRecord))
        {
            ConvertToTree(edit);
        }
    }

    /// <summary>Prepares and applies the next edit, or several that are applied together. Returns their number.</summary>
    /// <param name="edits">The edits, which this method reads.</param>
    /// <param name="mayEditRecord">Whether a packed collection may be changed in the store instead of in a copy.</param>
    /// <exception cref="MalformedException">An edit is invalid.</exception>
    public int ApplyNext(ref SpanReader edits, bool mayEditRecord = false)
    {
        if (!IsTree && _packed.Count == 0 && TryLoadAppends(ref edits) is > 0 and int appended)
            return appended;
        ItemEdit edit = ItemEdit.Read(ref edits);
        Prepare(edit);
        if (!IsTree && IsSortedSet && edits.Remaining > 0 && SortedSet.InsertsScoreItem(edit))
        {
            SpanReader rest = edits;
            if (SortedSet.TryApplyPair(edit, ItemEdit.Read(ref rest)))
            {
                edits = rest;
                return 2;
            }
        }

        // A later edit could fail, and the record must then be unchanged.
        Apply(edit, mayEditRecord && edits.Remaining == 0);
        return 1;
    }

    /// <summary>Changes from a tree to a packed copy of its items if they allow that. The tree itself is not released.</summary>
    public bool TryPack()
    {
        PooledBuffer items = PooledBuffer.Rent((int)_tree.Bytes);
        try
        {
            for (long rank = 0; rank < _tree.Count; rank++)
                At(rank).Write(items);
            IsTree = !TryLoadPacked(items.Span);
            return !IsTree;
        }
        finally
        {
            items.Release();
        }
    }

    private bool TryApplyPacked(in ItemEdit edit, bool mayEditRecord)
    {
        if (IsSortedSet)
            return SortedSet.TryApply(edit);
        if (edit.Kind == ItemEditKind.Insert)
            return _packed.TryInsert((int)edit.Rank, edit.Item);
        if (edit.Kind == ItemEditKind.Replace)
            return _packed.TryReplace((int)edit.Rank, edit.Item.Value, mayEditRecord);
        _packed.Remove((int)edit.Rank, (int)edit.Count);
        return true;
    }

    private void ConvertToTree(in ItemEdit edit)
    {
        PooledBuffer items = PooledBuffer.Rent(2 * _packed.Stored.Length);
        try
        {
            new StoredCollection(_packed.Stored).WriteItems(items);
            CreateTree(items.Span);
            Prepare(edit);
            Apply(edit);
        }
        catch (OutOfMemoryException) when (IsTree)
        {
            heap.Abandon(_tree);
            IsTree = false;
            throw;
        }
        finally
        {
            items.Release();
        }
    }
}
