using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;
using Grid.Storage.Collections;

namespace Grid.Storage.SecondaryIndexes;

/// <summary>Computes the item keys of one index for an entry. The result depends only on the entry. Not thread-safe.</summary>
internal sealed class IndexItems
{
    /// <summary>The first byte of the item of an entry for which the columns have no value. Such items come first.</summary>
    private const byte UnreadableTag = 0;

    /// <summary>The items of an entry repeat its other columns for each element, so their size is not limited by that of the entry.</summary>
    private const int MaxEntryBytes = 64 << 20;

    private readonly TermEvaluator _evaluator = new() { NotesRounding = true };
    private readonly BoundTerm[] _columns;
    private readonly ReusableBuffer _scalars = new();
    private readonly ReusableBuffer _elements = new();

    public IndexItems(IndexDefinition definition) => _columns = [.. definition.Columns.Select(_evaluator.Bind)];

    /// <summary>Returns the start of the items of unreadable entries whose keys have a suffix. The items have the keys in reverse.</summary>
    public static byte[] UnreadablePrefix(ReadOnlySpan<byte> keySuffix)
    {
        byte[] prefix = [UnreadableTag, .. keySuffix];
        prefix.AsSpan(1).Reverse();
        return prefix;
    }

    /// <summary>Writes an entry's item keys, each with a varint length: one, or one for each element of a list column.</summary>
    /// <returns>The <see cref="ReadingRules"/> that mattered, as one byte for each column.</returns>
    public ulong Write(PooledBuffer items, ReadOnlySpan<byte> key, ulong keyHash, in EntryView entry, OpenCollection hash)
    {
        bool? isRead = entry.ReadFields(key, _evaluator, hash);
        try
        {
            if (isRead == true)
                return Write(items, key, keyHash);
        }
        catch (EvaluationException)
        {
            items.Truncate(0);
        }

        if (isRead is not null)
            items.WriteBytes(UnreadablePrefix(key));
        return 0;
    }

    private ulong Write(PooledBuffer items, ReadOnlySpan<byte> key, ulong keyHash)
    {
        _scalars.Clear();
        _elements.Clear();
        _evaluator.TakeRules();
        (PooledBuffer scalars, int listAt, ulong rules) = (_scalars.Buffer, -1, 0);
        for (int i = 0; i < _columns.Length; i++)
        {
            listAt = _columns[i].Kind == TermKind.Each ? scalars.Length : listAt;
            if (_columns[i].Kind == TermKind.Each)
                _evaluator.WriteKeys(_columns[i], _elements.Buffer);
            else
                scalars.Write(_evaluator.KeyOf(_columns[i]));
            rules |= (ulong)_evaluator.TakeRules() << (8 * i);
        }

        BinaryPrimitives.WriteUInt64BigEndian(scalars.GetSpan(sizeof(ulong)), keyHash);
        scalars.Advance(sizeof(ulong));
        OrderedKey.WriteText(scalars, key);
        if (listAt < 0)
            items.WriteBytes(scalars.Span);
        for (SpanReader elements = new(_elements.Buffer.Span); elements.Remaining > 0;)
        {
            ReadOnlySpan<byte> element = elements.ReadBytes();
            if (items.Length > MaxEntryBytes)
                throw new EvaluationException("its items are too large");
            items.WriteVarInt(scalars.Length + element.Length);
            items.Write(scalars.Span[..listAt]);
            items.Write(element);
            items.Write(scalars.Span[listAt..]);
        }

        return rules;
    }
}
