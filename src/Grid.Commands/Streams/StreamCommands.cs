using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>Lists the stream commands, and implements those that add, range over and remove entries.</summary>
internal static class StreamCommands
{
    private const KeyAccess ReadWrite = KeyAccess.Read | KeyAccess.Write;
    private const int MaxStackBytes = 256;

    public static CommandSpec[] All =>
    [
        new("XADD", -5, KeyAccess.Write, Add),
        new("XRANGE", -4, KeyAccess.Read, static (context, arguments) => Range(context, arguments, isReversed: false)),
        new("XREVRANGE", -4, KeyAccess.Read, static (context, arguments) => Range(context, arguments, isReversed: true)),
        new("XLEN", 2, KeyAccess.Read, Length),
        new("XDEL", -3, KeyAccess.Write, Delete),
        new("XDELEX", -5, KeyAccess.Write, ExtendedDeleteCommands.Delete),
        new("XACKDEL", -6, KeyAccess.Write, ExtendedDeleteCommands.AcknowledgeAndDelete),
        new("XTRIM", -4, KeyAccess.Write, Trim),
        new("XSETID", -3, KeyAccess.Write, SetId),
        new("XREAD", -4, KeyAccess.Read, StreamReadCommands.Read) { KeyFinder = StreamReadCommands.FindKeys },
        new("XREADGROUP", -7, ReadWrite, StreamReadCommands.ReadGroup) { KeyFinder = StreamReadCommands.FindKeys },
        new("XGROUP", -2, KeyAccess.Write, GroupCommands.Run) { Keys = (2, 2, 1) },
        new("XACK", -4, KeyAccess.Write, PendingCommands.Acknowledge),
        new("XPENDING", -3, KeyAccess.Read, PendingCommands.List),
        new("XCLAIM", -6, ReadWrite, PendingCommands.Claim),
        new("XAUTOCLAIM", -6, ReadWrite, PendingCommands.AutoClaim),
        new("XINFO", -2, KeyAccess.Read, StreamInfoCommands.Run) { Keys = (2, 2, 1) },
    ];

    private static void Add(CommandContext context, CommandArguments arguments)
    {
        TrimOptions options = default;
        int idIndex = options.Parse(arguments, isAdd: true);
        (ulong? milliseconds, ulong? sequence) = idIndex < arguments.Count ? ParseNewId(arguments[idIndex]) : default;
        options.Validate(isAdd: true);
        if (arguments.Count - idIndex < 3 || (arguments.Count - idIndex) % 2 == 0)
            throw CommandException.WrongArity("XADD");
        if (milliseconds == 0 && sequence == 0)
            throw new CommandException("ERR The ID specified in XADD must be greater than 0-0");
        Entry entry = context.Open(arguments[1]);
        StreamView? existing = StreamView.Find(entry);
        if (existing is null && options.NoCreate)
        {
            context.Reply.Null();
            return;
        }

        StreamHeader header = existing?.Header ?? default;
        StreamId id = NextId(header.LastId, milliseconds, sequence, context.NowMs);
        StreamView stream = existing ?? StreamView.Create(entry);
        Ranks trimmed = options.Select(stream, id);
        Append(stream, id, arguments.From(idIndex + 1));
        stream.SetHeader(header with { LastId = id, EntriesAdded = header.EntriesAdded + 1 });
        stream.Items.RemoveRange(trimmed.First, trimmed.Count);
        long removed = options.UsesReferences ? options.TrimWithReferences(context.Transaction, stream) : trimmed.Count;
        if (removed > 0)
            entry.NoteEvent("txtrim ");
        context.Reply.Id(id);
    }

    /// <summary>Parses the ID of XADD. A null part is generated.</summary>
    private static (ulong? Milliseconds, ulong? Sequence) ParseNewId(ReadOnlySpan<byte> text)
    {
        if (text is [(byte)'*'])
            return default;
        bool isPartial = text.EndsWith("-*"u8) && text.Count((byte)'-') == 1;
        StreamId id = StreamSyntax.ParseId(isPartial ? text[..^2] : text, defaultSequence: 0);
        return (id.Milliseconds, isPartial ? null : id.Sequence);
    }

    private static StreamId NextId(StreamId last, ulong? milliseconds, ulong? sequence, long nowMs)
    {
        if (last == StreamId.Max)
            throw new CommandException("ERR The stream has exhausted the last possible ID, unable to add more items");
        if (milliseconds is not { } time)
            return (ulong)nowMs > last.Milliseconds ? new StreamId((ulong)nowMs, 0) : last.Next;
        StreamId id = new(time, sequence ?? (time == last.Milliseconds ? unchecked(last.Sequence + 1) : 0));
        return id > last ? id : throw new CommandException("ERR The ID specified in XADD is equal or smaller than the target stream top item");
    }

    private static void Append(StreamView stream, StreamId id, CommandArguments fields)
    {
        Span<byte> key = stackalloc byte[StreamLayout.EntryKeyLength];
        Span<byte> stack = stackalloc byte[MaxStackBytes];
        int maxLength = 0;
        for (int i = 0; i < fields.Count; i++)
            maxLength += BufferFields.VarIntBytesMax + fields[i].Length;
        PooledBuffer? rented = maxLength > MaxStackBytes ? PooledBuffer.Rent(maxLength) : null;
        try
        {
            Span<byte> value = rented is null ? stack : rented.GetSpan(maxLength);
            int length = 0;
            for (int i = 0; i < fields.Count; i++)
                length = BufferFields.WriteBytes(value, length, fields[i]);
            stream.Items.Insert(stream.Items.Count, StreamLayout.EntryKey(id, key), value[..length]);
        }
        finally
        {
            rented?.Release();
        }
    }

    private static void Range(CommandContext context, CommandArguments arguments, bool isReversed)
    {
        (StreamId start, StreamId end) = (arguments.Start(isReversed ? 3 : 2), arguments.End(isReversed ? 2 : 3));
        long count = long.MaxValue;
        for (int i = 4; i < arguments.Count; i += 2)
            count = i + 1 < arguments.Count && arguments.Is(i, "COUNT"u8) ? arguments.Integer(i + 1) : throw CommandException.Syntax();
        if (StreamView.Find(context.Open(arguments[1])) is not { } stream)
        {
            context.Reply.Array(0);
        }
        else if (count <= 0)
        {
            context.Reply.NullArray();
        }
        else
        {
            Ranks ranks = stream.Entries(start, end);
            count = Math.Min(count, ranks.Count);
            context.Reply.Array(count);
            for (long i = 0; i < count; i++)
                stream.WriteEntry(context.Reply, isReversed ? ranks.End - 1 - i : ranks.First + i);
        }
    }

    private static void Length(CommandContext context, CommandArguments arguments) =>
        context.Reply.Integer(StreamView.Find(context.Open(arguments[1]))?.Length ?? 0);

    private static void Delete(CommandContext context, CommandArguments arguments)
    {
        if (StreamView.Find(context.Open(arguments[1])) is not { } stream)
        {
            context.Reply.Integer(0);
            return;
        }

        StreamHeader header = stream.Header;
        HashSet<long> ranks = [];
        for (int i = 2; i < arguments.Count; i++)
        {
            StreamId id = arguments.Id(i);
            if (stream.FindEntry(id, out long rank) && ranks.Add(rank) && id > header.MaxDeletedId)
                header = header with { MaxDeletedId = id };
        }

        stream.Items.RemoveAll([.. ranks]);
        if (ranks.Count > 0)
            stream.SetHeader(header);
        context.Reply.Integer(ranks.Count);
    }

    private static void Trim(CommandContext context, CommandArguments arguments)
    {
        TrimOptions options = default;
        options.Parse(arguments, isAdd: false);
        options.Validate(isAdd: false);
        StreamView? stream = StreamView.Find(context.Open(arguments[1]));
        if (stream is not null && options.UsesReferences)
        {
            context.Reply.Integer(options.TrimWithReferences(context.Transaction, stream.Value));
            return;
        }

        Ranks trimmed = stream is null ? default : options.Select(stream.Value, appended: null);
        stream?.Items.RemoveRange(trimmed.First, trimmed.Count);
        context.Reply.Integer(trimmed.Count);
    }

    private static void SetId(CommandContext context, CommandArguments arguments)
    {
        StreamId id = arguments.Id(2);
        (long? added, StreamId maxDeleted) = (null, StreamId.Min);
        for (int i = 3; i < arguments.Count; i += 2)
        {
            bool hasValue = i + 1 < arguments.Count;
            if (hasValue && arguments.Is(i, "ENTRIESADDED"u8))
                added = arguments.Integer(i + 1) is >= 0 and var count ? count : throw new CommandException("ERR entries_added must be positive");
            else if (hasValue && arguments.Is(i, "MAXDELETEDID"u8))
                maxDeleted = arguments.Id(i + 1);
            else
                throw CommandException.Syntax();
            if (id < maxDeleted)
                throw TooSmall("ID", "the provided max_deleted_entry_id");
        }

        StreamView stream = StreamView.Find(context.Open(arguments[1])) ?? throw new CommandException("ERR no such key");
        (StreamHeader header, long length) = (stream.Header, stream.Length);
        if (id < header.MaxDeletedId)
            throw TooSmall("ID", "current max_deleted_entry_id");
        if (length > 0 && id < stream.IdAt(stream.Items.Count - 1))
            throw TooSmall("ID", "the target stream top item");
        if (added < length)
            throw TooSmall("entries_added", "the target stream length");
        stream.SetHeader(new StreamHeader(id, maxDeleted == StreamId.Min ? header.MaxDeletedId : maxDeleted, added ?? header.EntriesAdded));
        context.Reply.Ok();

        static CommandException TooSmall(string argument, string limit) => new($"ERR The {argument} specified in XSETID is smaller than {limit}");
    }
}
