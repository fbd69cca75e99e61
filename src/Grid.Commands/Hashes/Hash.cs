using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Hashes;

/// <summary>The result of looking up a field. It is valid until the next write to the hash.</summary>
/// <param name="Rank">The rank at which the field's item is or belongs.</param>
/// <param name="IsStored">Whether there is an item, even an expired one.</param>
/// <param name="Exists">Whether the field exists.</param>
/// <param name="StoredExpiry">The item's expiry on the store's clock, or 0.</param>
internal readonly record struct FieldSlot(long Rank, bool IsStored, bool Exists, long StoredExpiry);

/// <summary>
/// A hash in either layout. In the ordinary one, each item is a field and its value. A hash changes to the <see cref="ExpiringHashLayout"/> when
/// a field first gets an expiry, and keeps it. Expired fields stay there until the primary removes them, and this type hides them.
/// </summary>
/// <remarks>Expiries are wall-clock Unix milliseconds, or 0 for never. Each change reads before it writes.</remarks>
internal struct Hash
{
    /// <summary>The cost of finding an item in a tree, in the steps of <see cref="Transaction.Spend"/>.</summary>
    private const int StepsPerSearch = 4;

    private readonly CommandContext _context;
    private readonly Entry _entry;

    /// <exception cref="CommandException">The entry has another type.</exception>
    public Hash(CommandContext context, Entry entry)
    {
        (_context, _entry, CanExpire) = (context, entry, entry.Type == ExpiringHashLayout.Type);
        Items = entry.Find(CanExpire ? ExpiringHashLayout.Type : EntryType.Hash);
    }

    /// <summary>The items, or null if the key does not exist. It then reads as empty, and the first write creates it.</summary>
    public Collection? Items { get; private set; }

    /// <summary>Whether the items have the <see cref="ExpiringHashLayout"/>.</summary>
    public bool CanExpire { get; private set; }

    /// <summary>The number of fields.</summary>
    public readonly long Count => CanExpire ? Items!.Count - FirstRank - CountExpired() : Items?.Count ?? 0;

    /// <summary>The rank of the first field's item. Those of the other fields follow it to the end.</summary>
    public readonly long FirstRank => CanExpire ? RankOf(FieldKey([])) : 0;

    private readonly Transaction Transaction => _context.Transaction;

    /// <summary>The time on the store's clock up to which fields have expired.</summary>
    private readonly long ClockMs => Transaction.IsReplay ? 0 : Transaction.FromWall(Transaction.NowMs);

    /// <exception cref="CommandException">The key has another type.</exception>
    public static Hash Open(CommandContext context, ReadOnlySpan<byte> key) => new(context, context.Open(key));

    /// <summary>Returns the field and value at the rank of a field's item.</summary>
    public readonly Item At(long rank) => CanExpire ? ExpiringHashLayout.ToPlain(Items![rank]) : Items![rank];

    public readonly bool HasExpiredAt(long rank) => CanExpire && ExpiringHashLayout.HasExpired(Items![rank], ClockMs);

    public readonly FieldSlot Find(ReadOnlySpan<byte> field)
    {
        long rank = 0;
        if (Items is null || !Items.Find(CanExpire ? FieldKey(field) : field, out rank))
            return new FieldSlot(rank, IsStored: false, Exists: false, StoredExpiry: 0);
        long expiry = CanExpire ? ExpiringHashLayout.ExpiryOf(Items[rank]) : 0;
        return new FieldSlot(rank, IsStored: true, Exists: expiry == 0 || expiry > ClockMs, expiry);
    }

    public readonly bool TryGet(ReadOnlySpan<byte> field, out ReadOnlySpan<byte> value)
    {
        FieldSlot slot = Find(field);
        value = slot.Exists ? At(slot.Rank).Value : default;
        return slot.Exists;
    }

    public readonly long ExpiryOf(FieldSlot slot) => slot is { Exists: true, StoredExpiry: not 0 } ? Transaction.ToWall(slot.StoredExpiry) : 0;

    /// <summary>Returns whether a field with an expiry would have expired already.</summary>
    public readonly bool IsPast(long expiry) => expiry != 0 && expiry <= Transaction.NowMs && !Transaction.IsReplay;

    /// <summary>Converts indexes among the fields to the ranks of their items.</summary>
    public readonly void ToRanks(PooledList<long> indexes)
    {
        if (!CanExpire)
            return;
        long[] expired = new long[CountExpired()];
        Transaction.Spend((long)expired.Length * StepsPerSearch);
        for (int i = 0; i < expired.Length; i++)
            expired[i] = RankOf(FieldKey(ExpiringHashLayout.FieldOf(Items![i])));
        Array.Sort(expired);

        // Each element becomes the number of live fields before that expired one, doubled so that a search never finds an equal one.
        long first = FirstRank;
        for (int i = 0; i < expired.Length; i++)
            expired[i] = 2 * (expired[i] - first - i);
        for (int i = 0; i < indexes.Count; i++)
            indexes[i] += first + ~Array.BinarySearch(expired, (2 * indexes[i]) + 1);
    }

    /// <summary>Writes a field. The expiry must not be past.</summary>
    /// <param name="slot">The result of <see cref="Find"/> for the field.</param>
    /// <param name="field">The field.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiry">The expiry.</param>
    public void Set(FieldSlot slot, scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value, long expiry = 0)
    {
        if (expiry != 0 && !CanExpire)
            AllowExpiry();
        Items ??= _entry.FindOrCreate(EntryType.Hash);
        if (CanExpire)
            SetExpiring(slot, field, value, Transaction.FromWall(expiry));
        else
            Write(slot, new Item(field, value));
    }

    /// <summary>Writes fields, each followed by its value, without an expiry. Returns the number of new fields.</summary>
    public int Put(CommandArguments pairs)
    {
        Items ??= _entry.FindOrCreate(EntryType.Hash);
        if (!CanExpire)
            return KeyedItems.Put(_context, Items, pairs, hasValues: true);
        int added = 0;
        for (int i = 0; i < pairs.Count; i += 2)
        {
            FieldSlot slot = Find(pairs[i]);
            Set(slot, pairs[i], pairs[i + 1]);
            added += slot.Exists ? 0 : 1;
        }

        return added;
    }

    /// <summary>Changes the expiry of a field that exists. A past one removes the field.</summary>
    /// <remarks>The value is copied if the layout changes, because that invalidates the spans of items.</remarks>
    public void SetExpiry(FieldSlot slot, ReadOnlySpan<byte> field, long expiry)
    {
        if (expiry == ExpiryOf(slot))
            return;
        NoteExpiry(expiry);
        if (IsPast(expiry))
            Remove(slot, field);
        else
            Set(slot, field, CanExpire ? At(slot.Rank).Value : At(slot.Rank).Value.ToArray(), expiry);
    }

    /// <summary>Adds the keyspace event for giving a field an expiry.</summary>
    public readonly void NoteExpiry(long expiry) => _entry.NoteEvent(expiry == 0 ? "hhpersist " : IsPast(expiry) ? "hhexpired " : "hhexpire ");

    /// <summary>Removes a field that exists.</summary>
    public void Remove(FieldSlot slot, ReadOnlySpan<byte> field)
    {
        if (Count == 1)
        {
            // Expired fields must not keep the key alive.
            _entry.Delete();
            (Items, CanExpire) = (null, false);
            return;
        }

        long timeRank = slot.StoredExpiry == 0 ? -1 : RankOf(TimeKey(slot.StoredExpiry, field));
        Items!.RemoveRange(slot.Rank, 1);
        if (timeRank >= 0)
            Items.RemoveRange(timeRank, 1);
    }

    /// <summary>Removes some fields, which can repeat, and returns how many there were.</summary>
    public int Remove(CommandArguments fields)
    {
        if (!CanExpire)
            return KeyedItems.Remove(_context, Items, fields);
        int removed = 0;
        for (int i = 0; i < fields.Count; i++)
        {
            if (Find(fields[i]) is not { Exists: true } slot)
                continue;
            Remove(slot, fields[i]);
            removed++;
        }

        return removed;
    }

    /// <summary>Rewrites the hash in the other layout. Its fields keep their ranks, because there are no time items yet.</summary>
    private void AllowExpiry()
    {
        PooledBuffer copy = Transaction.Scratch.Buffer();
        Transaction.Spend(2 * Count);
        for (long rank = 0; rank < Count; rank++)
        {
            Items![rank].Write(copy);
            if (copy.Length > Transaction.MaxCreatedBytes)
                throw CommandException.Limit($"a hash can have at most {Transaction.MaxCreatedBytes >> 20} MiB when a field first gets an expiry");
        }

        long keyExpiry = _entry.ExpiresAtMs;
        _entry.Delete();
        (Items, CanExpire) = (_entry.FindOrCreate(ExpiringHashLayout.Type), true);
        for (SpanReader items = new(copy.Span); items.Remaining > 0;)
        {
            Item plain = Item.Read(ref items), item = FieldItem(plain.Key, plain.Value, expiry: 0);
            Items.Insert(Items.Count, item.Key, item.Value);
        }

        if (copy.Length > 0)
            _entry.SetExpiry(keyExpiry);
    }

    private readonly void SetExpiring(FieldSlot slot, scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value, long expiry)
    {
        // The field item has the highest rank, so it is written first.
        bool movesTime = expiry != slot.StoredExpiry;
        long oldRank = movesTime && slot.StoredExpiry != 0 ? RankOf(TimeKey(slot.StoredExpiry, field)) : -1;
        long newRank = movesTime && expiry != 0 ? RankOf(TimeKey(expiry, field)) : -1;
        Write(slot, FieldItem(field, value, expiry));
        if (oldRank >= 0)
            Items!.RemoveRange(oldRank, 1);
        if (newRank >= 0)
            Items!.Insert(oldRank >= 0 && oldRank < newRank ? newRank - 1 : newRank, TimeKey(expiry, field), []);
    }

    private readonly void Write(FieldSlot slot, Item item)
    {
        if (slot.IsStored)
            Items!.Replace(slot.Rank, item.Value);
        else
            Items!.Insert(slot.Rank, item.Key, item.Value);
    }

    private readonly long CountExpired() => RankOf(TimeKey(ClockMs + 1, []));

    private readonly long RankOf(ReadOnlySpan<byte> key)
    {
        Items!.Find(key, out long rank);
        return rank;
    }

    private readonly Span<byte> Scratch(int bytes) => Transaction.Scratch.Key(ExpiringHashLayout.MaxPrefixBytes + bytes);

    private readonly ReadOnlySpan<byte> FieldKey(scoped ReadOnlySpan<byte> field) => ExpiringHashLayout.FieldKey(Scratch(field.Length), field);

    private readonly ReadOnlySpan<byte> TimeKey(long expiry, scoped ReadOnlySpan<byte> field) =>
        ExpiringHashLayout.TimeKey(Scratch(field.Length), expiry, field);

    private readonly Item FieldItem(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value, long expiry) =>
        ExpiringHashLayout.FieldItem(Scratch(field.Length + value.Length), field, value, expiry);
}
