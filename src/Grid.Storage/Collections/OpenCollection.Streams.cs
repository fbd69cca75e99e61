using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <content>Passes the items of a stream's tree through a <see cref="StreamCodec"/>. A packed stream stores them as they are.</content>
internal sealed partial class OpenCollection
{
    /// <summary>Searching a full dictionary for unused names would otherwise slow down every entry whose names are unique.</summary>
    private const int RejectionsPerCleanup = 17;

    private StreamCodec? _stream;
    private uint _rejectedNames;
    private ReusableBuffer? _encodedItems;

    /// <summary>Whether the prepared edit must be applied as <see cref="EncodedEdit"/>.</summary>
    private bool _isEditEncoded;

    private bool IsStream => Type == EntryType.Stream;

    private StreamCodec Stream
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _stream ?? CreateCodec();
    }

    /// <summary>An estimate of the size of a stream's items after decoding.</summary>
    private long DecodedStreamBytes => _tree.Bytes + (_tree.Count * (StreamLayout.EntryKeyLength + Stream.Dictionary.MaxNamesBytes));

    [MethodImpl(MethodImplOptions.NoInlining)]
    private StreamCodec CreateCodec() => _stream = new StreamCodec();

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item StreamItemAt(long rank)
    {
        Item stored = _reader.At(rank);
        return StreamKeys.IsEncoded(stored.Key) ? Stream.Decode(stored.Key, stored.Value) : stored;
    }

    /// <summary>Encodes the item of an edit for <see cref="EncodedEdit"/>.</summary>
    /// <returns>False if the item has new field names and <paramref name="canAddNames"/> is false.</returns>
    private bool TryEncode(in ItemEdit edit, bool canAddNames)
    {
        Stream.Encode(edit.Kind == ItemEditKind.Replace ? At(edit.Rank).Key : edit.Item.Key, edit.Item.Value);
        if (!Stream.HasUnknownNames || edit.Kind != ItemEditKind.Insert)
            return true;
        if (!canAddNames)
            return false;
        StreamDictionary dictionary = Stream.Dictionary;
        ulong timeMs = StreamKeys.TimeOf(edit.Item.Key);
        bool isAdded = dictionary.TryAdd(Stream.Names, timeMs);
        if (!isAdded && ++_rejectedNames % RejectionsPerCleanup == 0 && dictionary.RemoveUnused(FindOldestEntryMs()))
            isAdded = dictionary.TryAdd(Stream.Names, timeMs);
        if (isAdded)
            Stream.Encode(edit.Item.Key, edit.Item.Value);
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ItemEdit EncodedEdit(scoped in ItemEdit edit) => edit.Kind == ItemEditKind.Insert
        ? ItemEdit.Insert(edit.Rank, Stream.Encoded(edit.Item))
        : ItemEdit.Replace(edit.Rank, Stream.Encoded(edit.Item).Value);

    /// <summary>Returns a lower bound on the times of the entries.</summary>
    private ulong FindOldestEntryMs()
    {
        Find([(byte)StreamSection.Entry], out long rank);
        if (rank == Count)
            return ulong.MaxValue;
        ReadOnlySpan<byte> key = At(rank).Key;
        return StreamKeys.IsEntry(key) ? StreamKeys.TimeOf(key) : 0;
    }

    private ReadOnlySpan<byte> EncodeStreamItems(ReadOnlySpan<byte> items)
    {
        _encodedItems ??= new ReusableBuffer();
        _encodedItems.Clear();
        Stream.EncodeAll(items, _encodedItems.Buffer);
        return _encodedItems.Buffer.Span;
    }
}
