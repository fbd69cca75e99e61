using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>The subcommands of XINFO.</summary>
internal static class StreamInfoCommands
{
    private const long DefaultFullCount = 10;

    public static void Run(CommandContext context, CommandArguments arguments)
    {
        if (arguments.IsSubcommand("STREAM"u8, -3))
            DescribeStream(context.Reply, RequireStream(context, arguments), arguments);
        else if (arguments.IsSubcommand("GROUPS"u8, 3))
            DescribeGroups(context.Reply, RequireStream(context, arguments));
        else if (arguments.IsSubcommand("CONSUMERS"u8, 4))
            DescribeConsumers(context, arguments);
        else if (arguments.IsSubcommand("HELP"u8, 2))
            context.Reply.Help("XINFO <subcommand> [<arg> ...]. Subcommands are:", "CONSUMERS <key> <group>", "GROUPS <key>",
                "STREAM <key> [FULL [COUNT <count>]]", "HELP");
        else
            throw CommandException.UnknownSubcommand(arguments[1], "XINFO");
    }

    private static StreamView RequireStream(CommandContext context, CommandArguments arguments) =>
        StreamView.Find(context.Open(arguments[2])) ?? throw new CommandException("ERR no such key");

    private static void DescribeStream(RespWriter reply, StreamView stream, CommandArguments arguments)
    {
        bool isFull = arguments.Count > 3;
        if (isFull && (arguments.Count is not (4 or 6) || !arguments.Is(3, "FULL"u8) || (arguments.Count == 6 && !arguments.Is(4, "COUNT"u8))))
            throw CommandException.SubcommandSyntax(arguments[1], "XINFO");
        long count = (arguments.Count == 6 ? arguments.Integer(5) : -1) switch { < 0 => DefaultFullCount, 0 => long.MaxValue, var given => given };
        (StreamHeader header, Ranks entries, Ranks groups) = (stream.Header, stream.Entries(StreamId.Min, StreamId.Max), ConsumerGroup.All(stream));
        reply.Map(isFull ? 9 : 10);
        reply.Field("length"u8).Integer(entries.Count);

        // Clients expect these two fields, although there is no radix tree.
        reply.Field("radix-tree-keys"u8).Integer(0);
        reply.Field("radix-tree-nodes"u8).Integer(0);
        reply.Field("last-generated-id"u8).Id(header.LastId);
        reply.Field("max-deleted-entry-id"u8).Id(header.MaxDeletedId);
        reply.Field("entries-added"u8).Integer(header.EntriesAdded);
        reply.Field("recorded-first-entry-id"u8).Id(stream.FirstId);
        if (isFull)
        {
            stream.WriteEntries(reply.Field("entries"u8), entries.Take(count));
            reply.Field("groups"u8).Array(groups.Count);
            for (long rank = groups.First; rank < groups.End; rank++)
                DescribeGroupFully(reply, ConsumerGroup.At(stream, rank), count);
            return;
        }

        reply.Field("groups"u8).Integer(groups.Count);
        WriteEntryOrNull(reply.Field("first-entry"u8), entries.First);
        WriteEntryOrNull(reply.Field("last-entry"u8), entries.End - 1);

        void WriteEntryOrNull(RespWriter field, long rank)
        {
            if (entries.Count == 0)
                field.Null();
            else
                stream.WriteEntry(field, rank);
        }
    }

    private static void DescribeGroups(RespWriter reply, StreamView stream)
    {
        Ranks groups = ConsumerGroup.All(stream);
        reply.Array(groups.Count);
        for (long rank = groups.First; rank < groups.End; rank++)
        {
            ConsumerGroup group = ConsumerGroup.At(stream, rank);
            reply.Map(6);
            reply.Field("name"u8).Bulk(group.Name);
            reply.Field("consumers"u8).Integer(group.Consumers.Count);
            reply.Field("pending"u8).Integer(group.Pending().Count);
            WritePosition(reply, group);
        }
    }

    private static void DescribeConsumers(CommandContext context, CommandArguments arguments)
    {
        ConsumerGroup group = ConsumerGroup.Find(RequireStream(context, arguments), arguments[3])
            ?? throw StreamSyntax.NoGroup(arguments[2], arguments[3]);
        (RespWriter reply, Ranks consumers) = (context.Reply, group.Consumers);
        reply.Array(consumers.Count);
        for (long rank = consumers.First; rank < consumers.End; rank++)
        {
            (byte[] name, ConsumerState state) = group.ConsumerAt(rank);
            reply.Map(4);
            reply.Field("name"u8).Bulk(name);
            reply.Field("pending"u8).Integer(group.Pending(name).Count);
            reply.Field("idle"u8).Integer(Math.Max(0, context.NowMs - state.SeenMs));
            reply.Field("inactive"u8).Integer(state.ActiveMs == ConsumerState.Never ? -1 : Math.Max(0, context.NowMs - state.ActiveMs));
        }
    }

    private static void DescribeGroupFully(RespWriter reply, ConsumerGroup group, long count)
    {
        reply.Map(7);
        reply.Field("name"u8).Bulk(group.Name);
        WritePosition(reply, group);
        WritePending(reply, group, group.Pending(), count, namesOwner: true);
        Ranks consumers = group.Consumers;
        reply.Field("consumers"u8).Array(consumers.Count);
        for (long rank = consumers.First; rank < consumers.End; rank++)
        {
            (byte[] name, ConsumerState state) = group.ConsumerAt(rank);
            reply.Map(5);
            reply.Field("name"u8).Bulk(name);
            reply.Field("seen-time"u8).Integer(state.SeenMs);
            reply.Field("active-time"u8).Integer(state.ActiveMs);
            WritePending(reply, group, group.Pending(name), count, namesOwner: false);
        }
    }

    private static void WritePosition(RespWriter reply, ConsumerGroup group)
    {
        (GroupState state, StreamView stream) = (group.State, group.Stream);
        reply.Field("last-delivered-id"u8).Id(state.LastId);
        reply.Field("entries-read"u8).IntegerOrNull(state.EntriesRead == GroupState.Unknown ? null : state.EntriesRead);
        reply.Field("lag"u8).IntegerOrNull(new StreamProgress(stream.Header, stream.Length, stream.FirstId).LagOf(state));
    }

    private static void WritePending(RespWriter reply, ConsumerGroup group, Ranks pending, long count, bool namesOwner)
    {
        reply.Field("pel-count"u8).Integer(pending.Count);
        pending = pending.Take(count);
        reply.Field("pending"u8).Array(pending.Count);
        for (long rank = pending.First; rank < pending.End; rank++)
        {
            StreamId id = group.Stream.IdAt(rank);
            Delivery delivery = group.DeliveryOf(id)!.Value;
            reply.Array(namesOwner ? 4 : 3);
            reply.Id(id);
            if (namesOwner)
                reply.Bulk(delivery.Consumer);
            reply.Integer(delivery.TimeMs);
            reply.Integer(delivery.Count);
        }
    }

    /// <summary>Writes a key of a map, and returns the writer for its value.</summary>
    private static RespWriter Field(this RespWriter reply, ReadOnlySpan<byte> name)
    {
        reply.Bulk(name);
        return reply;
    }

    private static void IntegerOrNull(this RespWriter reply, long? number)
    {
        if (number is null)
            reply.Null();
        else
            reply.Integer(number.Value);
    }
}
