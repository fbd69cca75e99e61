using Grid.Commands.Hashes;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Formats.Rdb;

namespace Grid.Commands.Transfer;

/// <summary>DUMP and RESTORE, whose payloads Redis and Valkey read and write too.</summary>
internal static class DumpCommands
{
    public static CommandSpec[] All =>
    [
        new("DUMP", -2, KeyAccess.Read, Dump),
        new("RESTORE", -4, KeyAccess.Write, Restore),
    ];

    /// <summary><c>DUMP key [VALKEY]</c>. The option selects Valkey's encoding of expiring fields instead of that of Redis.</summary>
    private static void Dump(CommandContext context, CommandArguments arguments)
    {
        bool isForValkey = arguments.Count == 3 && arguments.Is(2, "VALKEY"u8);
        if (arguments.Count > 2 && !isForValkey)
            throw CommandException.WrongArity("dump");
        Entry entry = context.Open(arguments[1]);
        if (entry.Type is not { } type || HasOnlyExpiredFields(context, entry))
        {
            context.Reply.Null();
            return;
        }

        PooledBuffer payload = context.Transaction.Scratch.Buffer();
        RdbWriter rdb = new(payload);
        long clockMs = context.Transaction.FromWall(context.NowMs);
        RdbCollectionWriter collections = new(rdb, ListpackDialect.Revised)
        {
            FieldExpiry = new(isForValkey ? FieldExpiryEncoding.Valkey : FieldExpiryEncoding.Redis, clockMs, context.NowMs - clockMs),
        };
        if (type == EntryType.String)
        {
            entry.TryGetString(out ReadOnlySpan<byte> value);
            rdb.WriteByte(RdbFormat.StringType);
            rdb.WriteString(value);
        }
        else
        {
            WriteCollection(collections, type, entry.Find(type)!);
        }

        DumpPayload.Seal(payload, collections.DependsOnDialect);
        context.Reply.Bulk(payload.Span);
    }

    private static void WriteCollection(RdbCollectionWriter writer, EntryType type, Collection items)
    {
        writer.Begin(type, items.Count);
        for (long rank = 0, bytes = 0; rank < items.Count; rank++)
        {
            Item item = items[rank];
            bytes += PieceBuilder.StoredItems(type, item) > 0 ? item.PackedLength : 0;
            if (bytes > RespWriter.MaxReplyBytes)
                throw new ReplyTooLargeException();
            writer.Add(item);
        }

        writer.End();
    }

    private static void Restore(CommandContext context, CommandArguments arguments)
    {
        (bool replaces, bool isAbsolute) = ParseOptions(arguments);
        Entry entry = context.Open(arguments[1]);
        if (entry.Exists && !replaces)
            throw new CommandException("BUSYKEY Target key name already exists.");
        long time = arguments.Integer(2);
        if (time < 0)
            throw new CommandException("ERR Invalid TTL value, must be >= 0");
        if (!DumpPayload.IsIntact(arguments[3]))
            throw new CommandException("ERR DUMP payload version or checksum are wrong");
        try
        {
            Load(context, entry, arguments[3]);
        }
        catch (RdbFormatException oversized) when (oversized.Error == RdbError.TooLarge)
        {
            throw CommandException.Limit($"the payload exceeds a size limit: {oversized.Detail}");
        }
        catch (Exception invalid) when (invalid is RdbFormatException or MalformedException)
        {
            throw BadFormat();
        }

        if (time > 0)
            entry.SetExpiry(isAbsolute ? time : (long)Int128.Min((Int128)time + context.NowMs, long.MaxValue));
        context.Reply.Ok();
    }

    private static void Load(CommandContext context, Entry entry, ReadOnlySpan<byte> payload)
    {
        EntryType type = DumpPayload.TypeOf(payload) ?? throw BadFormat();
        PooledBuffer items = context.Transaction.Scratch.Buffer();
        DumpPayload.Read(payload, context.Transaction.Store.Options.ValueBytesMax, new ItemPacker(items, type));
        SpanReader packed = new(items.Length > 0 ? items.Span : throw BadFormat());
        if (type == EntryType.String)
            entry.SetString(Item.Read(ref packed).Value);
        else
            CollectionLoader.Add(context, CollectionLoader.Create(entry, type), type, items.Span);
        if (HasOnlyExpiredFields(context, entry))
            entry.Delete();
    }

    private static bool HasOnlyExpiredFields(CommandContext context, Entry entry) =>
        entry.Type == ExpiringHashLayout.Type && new Hash(context, entry).Count == 0;

    private static CommandException BadFormat() => new("ERR Bad data format");

    /// <summary>Parses the options. IDLETIME and FREQ are hints for eviction, which are validated and ignored.</summary>
    private static (bool Replaces, bool IsAbsolute) ParseOptions(CommandArguments arguments)
    {
        (bool replaces, bool isAbsolute, bool hasIdleTime, bool hasFrequency) = (false, false, false, false);
        for (int i = 4; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "REPLACE"u8))
                replaces = true;
            else if (arguments.Is(i, "ABSTTL"u8))
                isAbsolute = true;
            else if (!hasFrequency && arguments.IsOption(i, "IDLETIME"u8))
                hasIdleTime = arguments.Integer(++i) >= 0 ? true : throw Invalid("IDLETIME value, must be >= 0");
            else if (!hasIdleTime && arguments.IsOption(i, "FREQ"u8))
                hasFrequency = arguments.Integer(++i) is >= 0 and <= 255 ? true : throw Invalid("FREQ value, must be >= 0 and <= 255");
            else
                throw CommandException.Syntax();
        }

        return (replaces, isAbsolute);

        static CommandException Invalid(string detail) => new($"ERR Invalid {detail}");
    }

    /// <summary>Collects the decoded items, so that a corrupt payload is rejected before the first write.</summary>
    private sealed class ItemPacker(PooledBuffer items, EntryType type) : IRdbItemHandler
    {
        public void OnItem(Item item, long expiryUnixMs)
        {
            if (expiryUnixMs != 0 && type == EntryType.Set)
                throw new CommandException("ERR the payload has set members with their own expiry, which Grid does not support");
            if (items.Length > Transaction.MaxCreatedBytes)
                throw CommandException.ResultTooLarge();
            item.Write(items);
        }
    }
}
