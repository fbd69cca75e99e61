using Grid.Commands.Transactions;
using Grid.Formats.Collections;

namespace Grid.Commands.Streams;

/// <summary>Reads and writes one consumer group of a stream, and keeps its two indexes of pending entries consistent.</summary>
internal sealed class ConsumerGroup
{
    /// <summary>
    /// How often an attempt that finds nothing updates the consumer's seen time. Every update is a write that wakes the key's waiters, so
    /// without this interval, waiting consumers would wake each other forever.
    /// </summary>
    private const long SeenIntervalMs = 1000;

    private readonly byte[] _key;
    private readonly byte[] _pendingPrefix;

    private ConsumerGroup(StreamView stream, byte[] key)
    {
        (Stream, _key) = (stream, key);
        _pendingPrefix = StreamLayout.Prefix(StreamSection.Pending, Name);
    }

    public StreamView Stream { get; }

    public ReadOnlySpan<byte> Name => _key.AsSpan(1);

    public GroupState State
    {
        get => Items.TryGet(_key, out ReadOnlySpan<byte> value) ? GroupState.Read(value) : throw new InvalidOperationException("No group.");
        set => Items.Put(_key, value.Write(stackalloc byte[GroupState.Size]));
    }

    /// <summary>The ranks of the consumers, in name order.</summary>
    public Ranks Consumers => Stream.WithPrefix(StreamLayout.Prefix(StreamSection.Consumer, Name));

    private Collection Items => Stream.Items;

    public static ConsumerGroup? Find(StreamView? stream, ReadOnlySpan<byte> name)
    {
        byte[] key = StreamLayout.GroupKey(name);
        return stream is { } found && found.Items.Find(key, out _) ? new ConsumerGroup(found, key) : null;
    }

    /// <summary>Returns the group whose item has a rank.</summary>
    public static ConsumerGroup At(StreamView stream, long rank) => new(stream, stream.Items[rank].Key.ToArray());

    /// <summary>Returns the ranks of a stream's groups, in name order.</summary>
    public static Ranks All(StreamView stream) => stream.WithPrefix([(byte)StreamSection.Group]);

    public static void Create(StreamView stream, ReadOnlySpan<byte> name, GroupState state) =>
        stream.Items.Put(StreamLayout.GroupKey(name), state.Write(stackalloc byte[GroupState.Size]));

    public void Destroy()
    {
        // Removing from the back keeps the lower ranks valid.
        Items.Find(_key, out long rank);
        ReadOnlySpan<Ranks> parts = [Stream.WithPrefix(StreamLayout.Prefix(StreamSection.Owned, Name)), Pending(), Consumers, new(rank, 1)];
        foreach (Ranks part in parts)
            Items.RemoveRange(part.First, part.Count);
    }

    public (byte[] Name, ConsumerState State) ConsumerAt(long rank)
    {
        Item item = Items[rank];
        return (item.Key[_pendingPrefix.Length..].ToArray(), ConsumerState.Read(item.Value));
    }

    public bool HasConsumer(ReadOnlySpan<byte> consumer) => Items.Find(StreamLayout.ConsumerKey(Name, consumer), out _);

    /// <summary>Records an attempt to read or claim, and creates the consumer if it is new.</summary>
    public void Touch(ReadOnlySpan<byte> consumer, long nowMs, bool isActive)
    {
        byte[] key = StreamLayout.ConsumerKey(Name, consumer);
        ConsumerState? old = Items.TryGet(key, out ReadOnlySpan<byte> value) ? ConsumerState.Read(value) : null;
        if (!isActive && old is { } known && nowMs - known.SeenMs < SeenIntervalMs)
            return;
        if (old is null)
            Items.Entry.NoteEvent("txgroup-createconsumer ");
        ConsumerState state = new(nowMs, isActive ? nowMs : old?.ActiveMs ?? ConsumerState.Never);
        Items.Put(key, state.Write(stackalloc byte[ConsumerState.Size]));
    }

    /// <summary>Records a delivery from an append-only log, whose time is the only one that a log has for a consumer.</summary>
    public void TouchAsLogged(ReadOnlySpan<byte> consumer, long deliveredMs)
    {
        bool isKnown = Items.TryGet(StreamLayout.ConsumerKey(Name, consumer), out ReadOnlySpan<byte> value);
        if (!isKnown || ConsumerState.Read(value).ActiveMs < deliveredMs)
            Touch(consumer, deliveredMs, isActive: true);
    }

    /// <summary>Removes a consumer with its pending entries, and returns their number.</summary>
    public long RemoveConsumer(ReadOnlySpan<byte> consumer)
    {
        Ranks owned = Pending(consumer);
        List<StreamId> ids = IdsOf(owned);
        Items.RemoveRange(owned.First, owned.Count);
        foreach (StreamId id in ids)
            Items.Remove(StreamLayout.WithId(_pendingPrefix, id));
        Items.Remove(StreamLayout.ConsumerKey(Name, consumer));
        return owned.Count;
    }

    public Ranks Pending() => Stream.WithPrefix(_pendingPrefix);

    public Ranks Pending(ReadOnlySpan<byte> consumer) => Stream.WithPrefix(StreamLayout.OwnedPrefix(Name, consumer));

    /// <summary>Returns the ranks of the pending entries between two inclusive IDs.</summary>
    public Ranks Pending(StreamId start, StreamId end) => Between(_pendingPrefix, start, end);

    /// <summary>Returns the ranks of a consumer's pending entries between two inclusive IDs.</summary>
    public Ranks Pending(ReadOnlySpan<byte> consumer, StreamId start, StreamId end) =>
        Between(StreamLayout.OwnedPrefix(Name, consumer), start, end);

    public List<StreamId> IdsOf(Ranks ranks)
    {
        List<StreamId> ids = [];
        for (long rank = ranks.First; rank < ranks.End; rank++)
            ids.Add(Stream.IdAt(rank));
        return ids;
    }

    /// <summary>Returns the state of a pending entry, or null if the entry is not pending.</summary>
    public Delivery? DeliveryOf(StreamId id) => StoredDeliveryOf(id) is { IsEmpty: false } value ? Delivery.Read(value) : null;

    /// <summary>Like <see cref="DeliveryOf"/>, but returns the encoded state or no bytes. They are valid until the next read.</summary>
    public ReadOnlySpan<byte> StoredDeliveryOf(StreamId id) =>
        Items.TryGet(StreamLayout.WithId(_pendingPrefix, id), out ReadOnlySpan<byte> value) ? value : [];

    /// <summary>Makes an entry pending for a consumer, and takes it from its previous owner.</summary>
    public void Deliver(StreamId id, Delivery delivery)
    {
        // Owned items have higher ranks, so changing them first saves a search for the pending item.
        byte[] pendingKey = StreamLayout.WithId(_pendingPrefix, id);
        bool isPending = Items.Find(pendingKey, out long rank);
        byte[]? owner = isPending ? Delivery.Read(Items[rank].Value).Consumer : null;
        byte[] value = delivery.ToBytes();
        bool isUnchanged = isPending && Items[rank].Value.SequenceEqual(value);
        if (owner is null || !owner.AsSpan().SequenceEqual(delivery.Consumer))
        {
            if (owner is not null)
                Items.Remove(OwnedKey(owner, id));
            Items.Put(OwnedKey(delivery.Consumer, id), []);
        }

        if (!isPending)
            Items.Insert(rank, pendingKey, value);
        else if (!isUnchanged)
            Items.Replace(rank, value);
    }

    /// <returns>Whether the entry was pending.</returns>
    public bool Acknowledge(StreamId id)
    {
        if (!Items.Find(StreamLayout.WithId(_pendingPrefix, id), out long rank))
            return false;

        // The owned item has the higher rank, so removing it does not shift the other.
        Items.Remove(OwnedKey(Delivery.Read(Items[rank].Value).Consumer, id));
        Items.RemoveRange(rank, 1);
        return true;
    }

    private byte[] OwnedKey(ReadOnlySpan<byte> consumer, StreamId id) => StreamLayout.WithId(StreamLayout.OwnedPrefix(Name, consumer), id);

    private Ranks Between(ReadOnlySpan<byte> prefix, StreamId start, StreamId end)
    {
        Items.Find(StreamLayout.WithId(prefix, start), out long first);
        return Ranks.Between(first, Items.Find(StreamLayout.WithId(prefix, end), out long last) ? last + 1 : last);
    }
}
