using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Storage;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Unique;

/// <summary>The commands that unique indexes need.</summary>
internal static class UniqueCommands
{
    private const int MaxVisits = 1024;
    private const int FullReplyBytes = 256 << 10;

    public static CommandSpec[] All =>
    [
        new("GRID.UNIQUE", 4, KeyAccess.Read | KeyAccess.Scan, ListValues) { Keys = (0, 0, 0) },
    ];

    /// <summary>
    /// <c>GRID.UNIQUE name id position</c> replies with the next position, which is empty at the end, and then with the value and the key
    /// of each entry in the order of the index. An unreadable entry has an empty value. The reply is null until the shard has the index.
    /// </summary>
    /// <remarks>Like any scan, it waits for the prepared writes, which their homes may not have checked.</remarks>
    private static void ListValues(CommandContext context, CommandArguments arguments)
    {
        Transaction transaction = context.Transaction;
        RespWriter reply = context.Reply;
        Keyspace? stored = transaction.Scan(context.Keyspace, out long clockMs);
        var definition = transaction.UniqueIndexes?.Find(context.Keyspace, Encoding.UTF8.GetString(arguments[1]), arguments.Integer(2));
        SecondaryIndex? index = stored is null || definition is null ? null : UniqueProbe.FindBuilt(stored, definition);
        if (definition is null || (index is null && stored is { Entries: > 0 }))
        {
            reply.NullArray();
            return;
        }

        long count = index?.Count ?? 0;
        long rank = index?.RankOf(arguments[3]) ?? 0;
        int bytes = 0;
        List<(byte[] Value, byte[] Key)> rows = [];
        UniqueValueReader reader = transaction.ReaderOf(definition);
        for (long end = Math.Min(count, rank + MaxVisits); rank < end && bytes < FullReplyBytes; rank++)
        {
            Item item = index!.Read().At(rank);
            if (stored!.Lookup(item.Value, KeyHash.Compute(item.Value), clockMs, out EntryView entry) != EntryState.Live)
                continue;
            UniqueValueKind kind = reader.Read(item.Value, entry, transaction.ScannedCollection);
            if (kind == UniqueValueKind.None)
                continue;
            rows.Add((kind == UniqueValueKind.Value ? reader.Value.ToArray() : [], item.Value.ToArray()));
            bytes += item.Key.Length;
        }

        reply.Array(1 + (2 * rows.Count));
        reply.Bulk(rank < count ? index!.Read().At(rank).Key : []);
        foreach ((byte[] value, byte[] key) in rows)
        {
            reply.Bulk(value);
            reply.Bulk(key);
        }
    }
}
