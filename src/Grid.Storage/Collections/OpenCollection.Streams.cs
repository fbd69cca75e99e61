using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <content>Passes the items of a stream's tree through a <see cref="StreamCodec"/>. A packed stream stores them as they are.</content>
internal sealed partial class OpenCollection
{
    private bool IsStream => Type == EntryType.Stream;

    private StreamCodec Stream => field ??= new StreamCodec();

    /// <summary>An estimate of the size of a stream's items after decoding. The dictionary is longer than any entry's names.</summary>
    private long DecodedStreamBytes => _tree.Bytes + (_tree.Count * (StreamLayout.EntryKeyLength + Stream.Dictionary.Stored.Length));

    /// <summary>Adds the field names of a stream's next piece to <see cref="Stored"/>, so that <see cref="Load"/> keeps its length.</summary>
    /// <returns>Whether the length has changed.</returns>
    public bool PrepareLoad(in CollectionPiece piece)
    {
        bool hasChanged = false;
        for (SpanReader items = new(piece.Items); IsStream && items.Remaining > 0;)
            hasChanged |= Stream.AddNames(Item.Read(ref items));
        return hasChanged;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item StreamItemAt(long rank) => Stream.Decode(_reader.At(rank));

    /// <summary>Encodes the item of an edit for <see cref="EncodedEdit"/>.</summary>
    /// <returns>False if the item has new field names and <paramref name="canAddNames"/> is false.</returns>
    private bool TryEncode(in ItemEdit edit, bool canAddNames)
    {
        bool needsKey = edit.Kind == ItemEditKind.Replace && StreamCodec.StartsWithMarker(edit.Item.Value);
        Stream.Encode(needsKey ? new Item(At(edit.Rank).Key, edit.Item.Value) : edit.Item);
        if (!Stream.HasUnknownNames || edit.Kind != ItemEditKind.Insert)
            return true;
        if (!canAddNames)
            return false;
        StreamDictionary dictionary = Stream.Dictionary;
        ulong timeMs = StreamKeys.TimeOf(edit.Item.Key);
        if (dictionary.TryAdd(Stream.Names, timeMs) || (dictionary.RemoveUnused(FindOldestEntryMs()) && dictionary.TryAdd(Stream.Names, timeMs)))
            Stream.Encode(edit.Item);
        return true;
    }

    private ItemEdit EncodedEdit(scoped in ItemEdit edit) => edit.Kind switch
    {
        ItemEditKind.Insert => ItemEdit.Insert(edit.Rank, Stream.Encoded(edit.Item)),
        ItemEditKind.Replace => ItemEdit.Replace(edit.Rank, Stream.Encoded(edit.Item).Value),
        _ => edit,
    };

    /// <summary>Returns a lower bound on the times of the entries.</summary>
    private ulong FindOldestEntryMs()
    {
        Find([(byte)StreamSection.Entry], out long rank);
        if (rank == Count)
            return ulong.MaxValue;
        ReadOnlySpan<byte> key = At(rank).Key;
        return StreamKeys.IsEntry(key) ? StreamKeys.TimeOf(key) : 0;
    }

    private void AppendToStream(ReadOnlySpan<byte> items)
    {
        PooledBuffer encoded = PooledBuffer.Rent(items.Length);
        try
        {
            Stream.EncodeAll(items, encoded);
            editor.Append(ref _tree, encoded.Span);
        }
        finally
        {
            encoded.Release();
        }
    }
}
