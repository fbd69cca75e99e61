using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Commands.Transfer;

/// <summary>Reads and loads an entry of any size in pieces, for imports, restores, links to Redis and conversions of keyspaces.</summary>
/// <remarks>A piece states the number of items after it, so a repeated one changes nothing, and a missing one is noticed.</remarks>
internal static class EntryPieces
{
    /// <summary>Returns a collection's items from a rank up to either limit. They are in the transaction's scratch buffer.</summary>
    public static CollectionPiece Read(Transaction transaction, Entry entry, long rank, int maxItems, int maxBytes)
    {
        EntryType type = entry.Type!.Value;
        Collection collection = entry.Find(type)!;
        PooledBuffer items = transaction.Scratch.Buffer();
        long end = rank;
        while (end < collection.Count && end - rank < maxItems && items.Length < maxBytes)
            collection[end++].Write(items);
        return new CollectionPiece
        {
            Key = entry.Key,
            Type = type,
            Version = entry.Version,
            TotalItems = end,
            IsFirst = rank == 0,
            IsLast = end >= collection.Count,
            Items = items.Span,
        };
    }

    /// <summary>Adds a piece. The last one completes the entry, and gives it the piece's wall-clock expiry.</summary>
    /// <param name="context">The call.</param>
    /// <param name="piece">The piece.</param>
    /// <param name="entry">The entry to replace.</param>
    /// <param name="staged">Collects the pieces until the last one, or null to add them to the entry itself.</param>
    /// <param name="isTrusted">
    /// Whether another shard has read the items, so that they are stored unchanged. Those of a client, a file or Redis can be invalid, and
    /// lack the derived items.
    /// </param>
    /// <returns>False if the earlier pieces are missing.</returns>
    public static bool TryLoad(CommandContext context, in CollectionPiece piece, Entry entry, Entry? staged, bool isTrusted)
    {
        if (piece.Type == EntryType.String)
            entry.SetString(piece.Items);
        else if (!TryAddItems(context, piece, staged ?? entry, isTrusted))
            return false;

        Transaction transaction = context.Transaction;
        if (!piece.IsLast)
        {
            staged?.SetExpiry(context.NowMs + Transaction.StagedLifetimeMs);
            return true;
        }

        if (staged is not null)
            entry.Take(staged);

        // A moved entry without an expiry must not get its keyspace's default.
        if (piece.ExpiryUnixMs != 0 || isTrusted)
            entry.SetExpiry(piece.ExpiryUnixMs);
        else if (staged is not null)
            entry.SetExpiry(transaction.ToWall(transaction.DefaultExpiry(entry.Keyspace)));
        return true;
    }

    private static bool TryAddItems(CommandContext context, in CollectionPiece piece, Entry entry, bool isTrusted)
    {
        long added = 0;
        for (SpanReader items = new(piece.Items); items.Remaining > 0;)
        {
            Item item = Item.Read(ref items);
            added += isTrusted ? 1 : PieceBuilder.StoredItems(piece.Type, item);
        }

        Collection? collection = piece.IsFirst ? Create(entry, piece.Type, isTrusted) : entry.Find(piece.Type);
        if (collection?.Count != piece.TotalItems - added)
            return !piece.IsFirst && collection?.Count == piece.TotalItems;
        if (isTrusted)
            Append(collection, piece.Items);
        else
            CollectionLoader.Add(context, collection, piece.Type, piece.Items);
        return true;
    }

    private static Collection Create(Entry entry, EntryType type, bool isTrusted)
    {
        if (!isTrusted)
            return CollectionLoader.Create(entry, type);
        entry.Delete();
        return entry.FindOrCreate(type);
    }

    private static void Append(Collection collection, ReadOnlySpan<byte> packed)
    {
        for (SpanReader items = new(packed); items.Remaining > 0;)
        {
            Item item = Item.Read(ref items);
            collection.Insert(collection.Count, item.Key, item.Value);
        }
    }
}
