using System.IO.Hashing;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Transfer;

/// <summary>Commands with which tools read and write a collection of any type and size, one <see cref="CollectionPiece"/> at a time.</summary>
internal static class PieceCommands
{
    public static CommandSpec[] All =>
    [
        new("GRID.PIECE", 3, KeyAccess.Read, Read),
        new("GRID.LOAD", -3, KeyAccess.Write, Load),
        new("GRID.UNLOAD", 3, KeyAccess.Write, Unload),
    ];

    /// <summary><c>GRID.PIECE key rank</c> replies with the piece that starts at a rank, or with null if there is no such item.</summary>
    private static void Read(CommandContext context, CommandArguments arguments)
    {
        long first = arguments.Integer(2);
        Entry entry = context.Open(arguments[1]);
        if (entry.Type == EntryType.String)
            throw CommandException.WrongType();
        if (entry.Type is not { } type || entry.Find(type) is not { } collection || first < 0 || first >= collection.Count)
        {
            context.Reply.Null();
            return;
        }

        CollectionPiece piece = EntryPieces.Read(context.Transaction, entry, first, PieceBuilder.MaxItems, PieceBuilder.MaxBytes);
        long wallAheadMs = context.NowMs - context.Transaction.FromWall(context.NowMs);
        context.Reply.Bulk((piece with { ExpiryUnixMs = entry.ExpiresAtMs, TotalItems = collection.Count }).ToArray(wallAheadMs));
    }

    /// <summary>
    /// <c>GRID.LOAD key piece</c> adds a piece from a <see cref="PieceBuilder"/>. The pieces are collected in a staged entry, with which the
    /// last one replaces the key's entry. Repeating the latest piece changes nothing.
    /// </summary>
    /// <remarks>
    /// With <c>NX</c>, the piece can be a whole string, an existing entry is kept, and no default time to live applies. The reply is then
    /// null if the last piece has found an entry.
    /// </remarks>
    private static void Load(CommandContext context, CommandArguments arguments)
    {
        bool keepsExisting = arguments.Count > 3;
        if (keepsExisting && (arguments.Count > 4 || !arguments[3].SequenceEqual("NX"u8)))
            throw CommandException.Syntax();
        CollectionPiece piece = CollectionPiece.ReadMoved(arguments[2]);
        if (!keepsExisting || piece is not { Type: EntryType.String, IsFirst: true, IsLast: true })
            piece = CollectionPiece.Read(arguments[2]);
        Entry entry = context.Transaction.OpenLocal(context.Keyspace, arguments[1]);
        Entry? staged = FindStaged(context, entry, piece);

        // A link sees expired entries as present.
        if (keepsExisting && piece.IsLast && entry.Exists && (entry.ExpiresAtMs == 0 || entry.ExpiresAtMs > context.NowMs))
        {
            staged?.Delete();
            context.Reply.Null();
            return;
        }

        context.Reply.Ok();

        // A string in place of the staged collection records that the load is complete.
        if (piece.IsLast && staged?.Type == EntryType.String)
            return;
        if (!EntryPieces.TryLoad(context, piece, entry, staged, isTrusted: false))
        {
            throw new CommandException(
                $"ERR the load of the collection '{CommandException.Quote(entry.Key)}' was interrupted: its earlier pieces have expired. " +
                "Load it again");
        }

        if (keepsExisting && piece.IsLast)
            entry.SetExpiry(piece.ExpiryUnixMs);
        if (!piece.IsLast || staged is null)
            return;
        staged.SetString([]);
        staged.SetExpiry(context.NowMs + Transaction.StagedLifetimeMs);
    }

    /// <summary><c>GRID.UNLOAD key load</c> frees the staged pieces of an abandoned load at once.</summary>
    /// <remarks>It replies with 1, without which the tools of earlier versions would delete the key's entry.</remarks>
    private static void Unload(CommandContext context, CommandArguments arguments)
    {
        OpenStaged(context, context.Open(arguments[1]), (ulong)arguments.Integer(2)).Delete();
        context.Reply.Integer(1);
    }

    /// <returns>Null if the piece goes to the entry itself.</returns>
    private static Entry? FindStaged(CommandContext context, Entry entry, in CollectionPiece piece) =>
        piece is { IsFirst: true, IsLast: true } || context.Transaction.IsUnreplicated
            ? null
            : OpenStaged(context, entry, load: piece.Version);

    private static Entry OpenStaged(CommandContext context, Entry entry, ulong load)
    {
        XxHash128 hash = new((long)load);
        hash.Append(Encoding.UTF8.GetBytes($"{context.Principal} {entry.Keyspace} "));
        hash.Append(entry.Key);
        return context.Transaction.OpenStaged(hash.GetCurrentHash());
    }
}
