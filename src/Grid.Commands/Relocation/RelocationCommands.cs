using System.IO.Hashing;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Commands.Transfer;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Storage;

namespace Grid.Commands.Relocation;

/// <summary>The commands that move the keys of a frozen keyspace between shards. See src/docs/internals/metadata.md.</summary>
/// <remarks>
/// They need no permission, because their first argument is the token of the run, which only silos know. A client can send
/// <c>GRID.PIECE</c> and <c>GRID.LOAD</c>, so those cannot reach a frozen keyspace or a key in the wrong shard.
/// </remarks>
/// <param name="shardOf">Returns the shard of a key under a placement.</param>
internal sealed class RelocationCommands(RelocationCommands.ShardOfKey shardOf)
{
    /// <summary>A listing ends once it has visited this many entries, or found this many keys or bytes of keys.</summary>
    private const int MaxVisits = 16_384;
    private const int MaxListedKeys = 512;
    private const int MaxListedBytes = 256 << 10;
    private const int VisitsPerStep = 128;

    /// <summary>A string is moved by one mutation, which also holds its key.</summary>
    private const int MaxStringBytes = Transaction.MaxWrittenBytes - (128 << 10);

    public delegate int ShardOfKey(KeyPlacement placement, ReadOnlySpan<byte> key);

    /// <summary>A read ends with the string or item that reaches this size.</summary>
    public int ReadBytes { get; init; } = 512 << 10;

    public CommandSpec[] All =>
    [
        Define("GRID.RELOCATE.BEGIN", 2, Begin),
        Define("GRID.RELOCATE.LIST", 3, List),
        Define("GRID.RELOCATE.READ", -4, Read),
        Define("GRID.RELOCATE.PUT", -3, Put),
        Define("GRID.RELOCATE.DROP", -3, Drop),
    ];

    private static CommandSpec Define(string name, int arity, CommandHandler handler) =>
        new(name, arity, KeyAccess.None, handler) { CanWrite = true, Keys = (0, 0, 1) };

    private static KeyRelocation Authorize(CommandContext context, CommandArguments arguments) =>
        context.Transaction.Fence.BeginRelocation(Encoding.UTF8.GetString(arguments[1]));

    /// <summary>
    /// <c>GRID.RELOCATE.BEGIN token</c> waits for the transactions that hold locks in the shard. It then writes, so that its reply proves
    /// that all earlier writes have its durability.
    /// </summary>
    private static void Begin(CommandContext context, CommandArguments arguments)
    {
        context.Transaction.Scan(Authorize(context, arguments).Keyspace, out _);
        WriteMarker(context);
        context.Reply.Ok();
    }

    /// <summary><c>GRID.RELOCATE.PUT token piece [piece ...]</c> stores entries. A collection is staged until it is complete.</summary>
    private static void Put(CommandContext context, CommandArguments arguments)
    {
        string keyspace = Authorize(context, arguments).Keyspace;
        Transaction transaction = context.Transaction;
        WriteMarker(context);
        for (int i = 2; i < arguments.Count; i++)
        {
            CollectionPiece piece = CollectionPiece.ReadMoved(arguments[i]);
            Entry? staged = piece is { IsFirst: true, IsLast: true } ? null : transaction.OpenStaged(XxHash128.Hash(piece.Key));
            Entry entry = transaction.OpenForRelocation(keyspace, piece.Key);
            piece = piece with { ExpiryUnixMs = transaction.ToWall(piece.ExpiryUnixMs) };
            if (!EntryPieces.TryLoad(context, piece, entry, staged, isTrusted: true))
                throw new CommandException($"TRYAGAIN The earlier pieces of '{CommandException.Quote(piece.Key)}' have expired");
        }

        context.Reply.Ok();
    }

    /// <summary><c>GRID.RELOCATE.DROP token key [key ...]</c> deletes entries that their new shards have stored.</summary>
    private static void Drop(CommandContext context, CommandArguments arguments)
    {
        string keyspace = Authorize(context, arguments).Keyspace;
        WriteMarker(context);
        for (int i = 2; i < arguments.Count; i++)
            context.Transaction.OpenForRelocation(keyspace, arguments[i]).Delete();
        context.Reply.Ok();
    }

    private static void WriteMarker(CommandContext context)
    {
        Entry marker = context.Transaction.OpenStaged(KeyRelocation.MarkerKey);
        marker.SetString([]);
        marker.SetExpiry(context.NowMs + Transaction.StagedLifetimeMs);
    }

    private static CollectionPiece ReadString(Entry entry)
    {
        entry.TryGetString(out ReadOnlySpan<byte> value);
        return value.Length <= MaxStringBytes
            ? new() { Key = entry.Key, Type = EntryType.String, Version = entry.Version, IsFirst = true, IsLast = true, Items = value }
            : throw CommandException.Limit($"the string '{CommandException.Quote(entry.Key)}' has more than {MaxStringBytes} bytes");
    }

    /// <summary>
    /// <c>GRID.RELOCATE.LIST token cursor</c> replies with <c>[cursor, shard, key, shard, key, ...]</c>: the next stored keys, expired or
    /// not, that belong to other shards. The cursor is 0 at the start and at the end.
    /// </summary>
    private void List(CommandContext context, CommandArguments arguments)
    {
        KeyRelocation relocation = Authorize(context, arguments);
        ulong cursor = (ulong)arguments.Integer(2);
        Keyspace? keyspace = context.Transaction.Scan(relocation.Keyspace, out _);
        RespWriter page = new(context.Transaction.Scratch.Buffer(), context.Reply.IsResp3);
        MisplacedKeys found = new(key => shardOf(relocation.Target, key), context.Transaction.Shard, page);
        for (int visits = 0; visits < MaxVisits && !found.IsFull; visits += VisitsPerStep)
        {
            context.Transaction.Work.Note(VisitsPerStep);
            cursor = keyspace?.Scan(cursor, VisitsPerStep, int.MaxValue, nowMs: 0, found) ?? 0;
            if (cursor == 0)
                break;
        }

        context.Reply.Array(1 + (2 * found.Count));
        context.Reply.Integer((long)cursor);
        context.Reply.Raw(page.Buffer.Span);
    }

    /// <summary>
    /// <c>GRID.RELOCATE.READ token rank key [key ...]</c> replies with a piece for each of the first keys, or null for a missing one. The
    /// first piece starts at the rank, and only the last one can leave its entry incomplete.
    /// </summary>
    private void Read(CommandContext context, CommandArguments arguments)
    {
        string keyspace = Authorize(context, arguments).Keyspace;
        RespWriter reply = context.Reply;
        int array = reply.BeginAggregate();
        int count = 0;
        for (long rank = arguments.NonNegative(2); 3 + count < arguments.Count && reply.Buffer.Length < ReadBytes; rank = 0)
        {
            Entry entry = context.Transaction.OpenForRelocation(keyspace, arguments[3 + count]);

            // A large string starts its own reply, which would otherwise exceed the limit.
            if (count > 0 && entry.Type == EntryType.String && entry.StringLength > ReadBytes)
                break;
            count++;
            if (!entry.Exists)
            {
                reply.Null();
                continue;
            }

            CollectionPiece piece = entry.Type == EntryType.String
                ? ReadString(entry)
                : EntryPieces.Read(context.Transaction, entry, rank, maxItems: int.MaxValue, ReadBytes);
            PooledBuffer bytes = PooledBuffer.Rent(piece.Key.Length + piece.Items.Length + 64);
            (piece with { ExpiryUnixMs = entry.StoredExpiry }).Write(bytes);
            reply.Bulk(bytes.Span);
            bytes.Release();
            if (!piece.IsLast)
                break;
        }

        reply.EndArray(array, count);
    }

    private sealed class MisplacedKeys(Func<ReadOnlySpan<byte>, int> targetOf, int ownShard, RespWriter page) : IEntrySink
    {
        public int Count { get; private set; }

        public bool IsFull => Count >= MaxListedKeys || page.Buffer.Length >= MaxListedBytes;

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            int target = targetOf(key);
            if (target == ownShard)
                return;
            page.Integer(target);
            page.Bulk(key);
            Count++;
        }
    }
}
