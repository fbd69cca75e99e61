using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Commands.Unique;

/// <summary>What a unique index finds in an entry.</summary>
internal enum UniqueValueKind
{
    /// <summary>The entry is not constrained: it is missing, it is neither a string nor a hash, or a column is null.</summary>
    None,

    /// <summary>The entry has a value that no other entry may have.</summary>
    Value,

    /// <summary>The entry is not JSON, a column cannot be computed, or it is a hash whose fields can expire without a write.</summary>
    Unreadable,
}

/// <summary>Computes an entry's value in a unique index: the ordered keys of the columns, with which the index's items start.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class UniqueValueReader : IHashFields
{
    private readonly TermEvaluator _evaluator = new() { NotesRounding = true };
    private readonly BoundTerm[] _columns;
    private readonly ReusableBuffer _value = new();
    private Collection? _hash;

    public UniqueValueReader(IndexDefinition index) => _columns = [.. index.Columns.Select(_evaluator.Bind)];

    /// <summary>The value that the last read has found. It is valid until the next read.</summary>
    public ReadOnlySpan<byte> Value => _value.Buffer.Span;

    /// <summary>Reads an entry with the changes of its transaction.</summary>
    public UniqueValueKind Read(Entry entry)
    {
        if (entry.Type == ExpiringHashLayout.Type)
            return UniqueValueKind.Unreadable;
        if (entry.Type == EntryType.String && entry.TryGetString(out ReadOnlySpan<byte> json))
            return Evaluate(_evaluator.TryRead(entry.Key, json));
        if (entry.Type != EntryType.Hash)
            return UniqueValueKind.None;
        _hash = entry.Find(EntryType.Hash);
        bool isRead = _evaluator.TryRead(entry.Key, default, this);
        _hash = null;
        return Evaluate(isRead);
    }

    /// <summary>Reads a stored entry.</summary>
    /// <param name="key">The entry's key.</param>
    /// <param name="entry">The entry.</param>
    /// <param name="hash">A working copy for reading a hash.</param>
    public UniqueValueKind Read(ReadOnlySpan<byte> key, in EntryView entry, OpenCollection hash)
    {
        if (entry.Type == ExpiringHashLayout.Type)
            return UniqueValueKind.Unreadable;
        return entry.ReadFields(key, _evaluator, hash) is { } isRead ? Evaluate(isRead) : UniqueValueKind.None;
    }

    bool IHashFields.TryGetField(scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value) => _hash!.TryGet(name, out value);

    private UniqueValueKind Evaluate(bool isRead)
    {
        if (!isRead)
            return UniqueValueKind.Unreadable;
        _value.Clear();
        bool hasNull = false;
        try
        {
            foreach (BoundTerm column in _columns)
            {
                ReadOnlySpan<byte> key = _evaluator.KeyOf(column);
                hasNull |= key.SequenceEqual(OrderedKey.Null);
                _value.Buffer.Write(key);
            }
        }
        catch (EvaluationException)
        {
            return UniqueValueKind.Unreadable;
        }

        return hasNull ? UniqueValueKind.None : UniqueValueKind.Value;
    }
}
