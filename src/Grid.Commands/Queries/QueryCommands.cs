using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Queries;
using Grid.Storage;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>The commands with which a client runs a query on one shard. They see the stored entries, without a transaction's writes.</summary>
internal static class QueryCommands
{
    private const int MaxVisits = 4096;

    public static CommandSpec[] All =>
    [
        new("GRID.QUERY", 7, KeyAccess.Read | KeyAccess.Scan, RunSlice) { Keys = (0, 0, 0) },
        new("GRID.MATCH", 3, KeyAccess.Read, Match),
        new("GRID.INDEXES", -1, KeyAccess.View, ListIndexes) { Keys = (0, 0, 0) },
    ];

    /// <summary><c>GRID.QUERY query after bound cursor rows visits</c> replies with a <see cref="QuerySlice"/>.</summary>
    private static void RunSlice(CommandContext context, CommandArguments arguments)
    {
        int maxRows = (int)Math.Clamp(arguments.Integer(5), 1, int.MaxValue), maxVisits = (int)Math.Clamp(arguments.Integer(6), 1, MaxVisits);
        RowCollector rows = Begin(arguments[1], arguments[2], arguments[3]);
        Reply(context, rows, context.Transaction.Scan(context.Keyspace, out long clockMs) is { Entries: > 0 } keyspace
            ? new SliceRun(keyspace, context.Transaction.ScannedCollection, rows, clockMs, maxRows).Run(arguments[4], maxVisits)
            : new QuerySlice(SliceEnd.Empty, [], "", []));
    }

    /// <summary><c>GRID.MATCH key query</c> replies with a <see cref="QuerySlice"/> that has the entry if it matches.</summary>
    private static void Match(CommandContext context, CommandArguments arguments)
    {
        RowCollector rows = Begin(arguments[2], after: [], bound: []);
        Entry entry = context.Transaction.OpenLocal(context.Keyspace, arguments[1]);
        if (entry.StoredState == EntryState.Live)
            rows.Visit(entry.Key, entry.LookUp(), context.Transaction.ScannedCollection, context.Transaction.FromWall(context.NowMs));
        Reply(context, rows, new QuerySlice(SliceEnd.Done, [], "", rows.TakeRows(1)));
    }

    private static RowCollector Begin(ReadOnlySpan<byte> query, ReadOnlySpan<byte> after, ReadOnlySpan<byte> bound)
    {
        RowCollector rows = RecentQueries.Shared.Take(query);
        rows.Begin(after, bound);
        return rows;
    }

    private static void Reply(CommandContext context, RowCollector rows, QuerySlice slice)
    {
        RecentQueries.Shared.Return(rows);
        PooledBuffer encoded = PooledBuffer.Rent(256);
        slice.Write(encoded);
        context.Reply.Bulk(encoded.Span);
        encoded.Release();
    }

    /// <summary>
    /// <c>GRID.INDEXES [definition]</c> replies with the name, readiness, items and bytes of each index, or null if the shard has no entries.
    /// If a definition is given, only an index with that definition is ready.
    /// </summary>
    private static void ListIndexes(CommandContext context, CommandArguments arguments)
    {
        if (context.Transaction.Scan(context.Keyspace, out _) is not Keyspace { Entries: > 0 } keyspace)
        {
            context.Reply.NullArray();
            return;
        }

        IndexDefinition? awaited = arguments.Count > 1 ? IndexDefinition.Decode(arguments[1]) : null;
        context.Reply.Array(keyspace.Indexes.Length);
        foreach (SecondaryIndex index in keyspace.Indexes)
        {
            context.Reply.Array(4);
            context.Reply.Bulk(index.Definition.Name);
            context.Reply.Integer(index.IsReady && awaited?.Equals(index.Definition) != false);
            context.Reply.Integer(index.Count);
            context.Reply.Integer(index.Bytes);
        }
    }
}
