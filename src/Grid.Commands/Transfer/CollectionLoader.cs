using Grid.Commands.Streams;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Commands.Transfer;

/// <summary>
/// Adds items from outside to a collection. It checks each one and builds the derived items itself, so no input can break the invariants on
/// which the other commands rely.
/// </summary>
internal static class CollectionLoader
{
    /// <summary>Replaces an entry with a collection that has no elements.</summary>
    public static Collection Create(Entry entry, EntryType type)
    {
        entry.Delete();
        return type == EntryType.Stream ? StreamView.Create(entry).Items : entry.FindOrCreate(type);
    }

    /// <summary>Adds packed items. A list's are appended. In a stream, a group precedes its consumers, and those their pending entries.</summary>
    /// <exception cref="MalformedException">An item is invalid or exists already. Other items may have been added.</exception>
    public static void Add(CommandContext context, Collection collection, EntryType type, ReadOnlySpan<byte> packed)
    {
        for (SpanReader items = new(packed); items.Remaining > 0;)
        {
            Item item = Item.Read(ref items);
            if (type == EntryType.Stream)
                AddToStream(new StreamView(collection), item);
            else if (type == EntryType.SortedSet)
                AddMember(context.Transaction.Scratch, collection, item);
            else if (type == ExpiringHashLayout.Type)
                AddField(context.Transaction, collection, item);
            else if (type == EntryType.List)
                collection.Insert(collection.Count, [], Require(item.Key.IsEmpty, item).Value);
            else
                Insert(collection, Require(type == EntryType.Hash || item.Value.IsEmpty, item));
        }

        if (type == EntryType.Stream)
            RaiseCounters(new StreamView(collection));
    }

    private static Item Require(bool isValid, Item item) => isValid ? item : throw new MalformedException("An item is invalid for its type.");

    private static void Insert(Collection collection, Item item)
    {
        if (collection.Find(item.Key, out long rank))
            throw new MalformedException("A field, member or ID occurs twice.");
        collection.Insert(rank, item.Key, item.Value);
    }

    private static void AddField(Transaction transaction, Collection hash, Item item)
    {
        if (ExpiringHashLayout.IsTimeItem(item))
            return;
        Item field = ExpiringHashLayout.ToPlain(Require(ExpiringHashLayout.IsFieldItem(item) && ExpiringHashLayout.ExpiryOf(item) >= 0, item));
        long expiry = transaction.FromWall(ExpiringHashLayout.ExpiryOf(item));
        Span<byte> buffer = transaction.Scratch.Key(item.Key.Length + item.Value.Length);
        Insert(hash, ExpiringHashLayout.FieldItem(buffer, field.Key, field.Value, expiry));
        if (expiry != 0)
            Insert(hash, new Item(ExpiringHashLayout.TimeKey(buffer, expiry, field.Key), []));
    }

    private static void AddMember(Scratch scratch, Collection set, Item item)
    {
        if (!SortedSetLayout.IsMemberItem(Require(!item.Key.IsEmpty, item)))
            return;
        double score = SortedSetLayout.ScoreOf(Require(item.Value.Length == SortedSetLayout.ScoreBytes, item));
        ReadOnlySpan<byte> member = SortedSetLayout.MemberOf(Require(!double.IsNaN(score), item));
        Insert(set, new Item(item.Key, SortedSetLayout.WriteScore(stackalloc byte[SortedSetLayout.ScoreBytes], score)));
        Insert(set, new Item(SortedSetLayout.ScoreKey(scratch.Key(SortedSetLayout.ScorePrefixBytes + member.Length), score, member), []));
    }

    private static void AddToStream(StreamView stream, Item item)
    {
        SpanReader key = new(item.Key);
        switch ((StreamSection)key.ReadByte())
        {
            case StreamSection.Header:
                stream.SetHeader(StreamHeader.Read(Require(key.Remaining == 0 && item.Value.Length == StreamHeader.Size, item).Value));
                break;
            case StreamSection.Group:
                Insert(stream.Items, Require(item.Value.Length == GroupState.Size, item));
                break;
            case StreamSection.Consumer:
                bool hasGroup = ConsumerGroup.Find(stream, StreamLayout.ReadName(ref key)) is not null;
                Insert(stream.Items, Require(hasGroup && item.Value.Length == ConsumerState.Size, item));
                break;
            case StreamSection.Pending:
                ConsumerGroup? group = ConsumerGroup.Find(stream, StreamLayout.ReadName(ref key));
                Require(group is not null && key.Remaining == StreamId.Size && item.Value.Length >= Delivery.MinSize, item);
                (StreamId id, Delivery delivery) = (StreamLayout.IdOf(item.Key), Delivery.Read(item.Value));
                Require(group!.HasConsumer(delivery.Consumer) && group.DeliveryOf(id) is null, item);
                group.Deliver(id, delivery);
                break;
            case StreamSection.Owned:
                break;
            default:
                Require(item.Key[0] == (byte)StreamSection.Entry && key.Remaining == StreamId.Size && !item.Value.IsEmpty, item);
                for (SpanReader fields = new(item.Value); fields.Remaining > 0;)
                    Item.Read(ref fields);
                Insert(stream.Items, Require(StreamLayout.IdOf(item.Key) != StreamId.Min, item));
                break;
        }
    }

    /// <summary>Makes the header cover the entries. An RDB stream has its header after them.</summary>
    private static void RaiseCounters(StreamView stream)
    {
        (StreamHeader header, long length) = (stream.Header, stream.Length);
        StreamId last = length > 0 ? stream.IdAt(stream.Items.Count - 1) : StreamId.Min;
        if (last > header.LastId || length > header.EntriesAdded)
            stream.SetHeader(header with { LastId = last > header.LastId ? last : header.LastId, EntriesAdded = Math.Max(length, header.EntriesAdded) });
    }
}
