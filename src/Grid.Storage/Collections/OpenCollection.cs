using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Queries;

namespace Grid.Storage.Collections;

/// <summary>
/// A reusable working copy of a collection's record value. It reads and edits the items in either representation, and converts a packed
/// collection to a tree when it outgrows its record.
/// </summary>
/// <remarks>Whether edits change the store's trees or a draft depends on the state of the <see cref="NodeHeap"/>.</remarks>
internal sealed class OpenCollection(NodeHeap heap, TreeEditor editor) : IHashFields
{
    private readonly PackedItems _packed = new();
    private readonly byte[] _handle = new byte[StoredCollection.TreeLength];
    private readonly ArrayBufferWriter<byte> _fieldKey = new();
    private Tree _tree;
    private TreeReader _reader;

    public EntryType Type { get; private set; }

    public bool IsTree { get; private set; }

    public Tree Tree => _tree;

    /// <summary>The time up to which <see cref="IHashFields"/> treats fields as expired. With 0, it shows all stored fields.</summary>
    public long ClockMs { get; set; }

    public long Count => IsTree ? _tree.Count : _packed.Count;

    /// <summary>The record value that represents the current contents.</summary>
    public ReadOnlySpan<byte> Stored
    {
        get
        {
            if (!IsTree)
                return _packed.Stored;
            _handle[0] = (byte)((byte)Type | StoredCollection.TreeFlag);
            Unsafe.WriteUnaligned(ref _handle[StoredCollection.HeaderBytes], _tree);
            return _handle;
        }
    }

    public void Create(EntryType type)
    {
        (Type, IsTree) = (type, false);
        _packed.Create(type);
    }

    public void Open(ReadOnlySpan<byte> recordValue)
    {
        StoredCollection stored = new(recordValue);
        (Type, IsTree) = (stored.Type, stored.IsTree);
        if (IsTree)
            Use(stored.Tree);
        else
            _packed.Open(recordValue);
    }

    /// <inheritdoc cref="TreeReader.Find"/>
    public bool Find(ReadOnlySpan<byte> key, out long rank) => IsTree ? _reader.Find(key, out rank) : _packed.Find(key, out rank);

    /// <summary>Returns the item at a rank. Its spans are valid until the next edit.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There is no such item.</exception>
    public Item At(long rank)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((ulong)rank, (ulong)Count, nameof(rank));
        return IsTree ? _reader.At(rank) : _packed.At((int)rank);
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

    /// <summary>Allocates the memory that an edit of a tree needs, so that <see cref="Apply"/> cannot fail.</summary>
    /// <exception cref="MalformedException">The edit's rank is out of range.</exception>
    public void Prepare(in ItemEdit edit)
    {
        if (!edit.Fits(Count))
            throw new MalformedException($"An edit at rank {edit.Rank} does not fit a collection of {Count} items.");
        if (!IsTree)
            return;
        heap.Reserve(_tree.Root);

        // Finding the key of a replaced item takes a search. In a store without blobs, no key can make a short value need one.
        bool needsKey = edit.Kind == ItemEditKind.Replace && (heap.Blobs.Bytes > 0 || edit.Item.Value.Length > Cell.MaxShortValueBytes);
        heap.Blobs.Reserve(needsKey ? new Item(At(edit.Rank).Key, edit.Item.Value) : edit.Item);
    }

    /// <summary>Applies a prepared edit. If converting to a tree runs out of memory, nothing changes.</summary>
    public void Apply(in ItemEdit edit)
    {
        if (IsTree)
        {
            editor.Apply(ref _tree, edit);
            Use(_tree);
        }
        else if (!_packed.TryApply(edit))
        {
            ConvertToTree(edit);
        }
    }

    private void ConvertToTree(in ItemEdit edit)
    {
        Use(editor.Create());
        IsTree = true;
        try
        {
            for (int rank = 0; rank <= _packed.Count; rank++)
            {
                ItemEdit step = rank < _packed.Count ? ItemEdit.Insert(rank, _packed.At(rank)) : edit;
                Prepare(step);
                Apply(step);
            }
        }
        catch (OutOfMemoryException)
        {
            heap.Abandon(_tree);
            IsTree = false;
            throw;
        }
    }

    private void Use(Tree tree)
    {
        _tree = tree;
        _reader = new TreeReader(tree, heap.Blobs);
    }
}
