using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>XREAD and XREADGROUP. They validate BLOCK but never wait: the caller waits for a change of the key and retries.</summary>
internal static class StreamReadCommands
{
    public static void FindKeys(CommandArguments arguments, PooledList<int> indexes)
    {
        int i = 1;
        while (i < arguments.Count && !arguments.Is(i, "STREAMS"u8))
            i += arguments.Is(i, "GROUP"u8) ? 3 : arguments.Is(i, "NOACK"u8) ? 1 : 2;
        for (int key = 1; key <= (arguments.Count - i - 1) / 2; key++)
            indexes.Add(i + key);
    }

    public static void Read(CommandContext context, CommandArguments arguments)
    {
        Options options = Parse(arguments, isGroup: false);
        (int start, int served) = (context.Reply.BeginAggregate(), 0);
        for (int i = options.FirstKey; i < options.FirstKey + options.Streams; i++)
        {
            StreamView? found = StreamView.Find(context.Open(arguments[i]));
            ReadOnlySpan<byte> id = arguments[i + options.Streams];
            if (id is [(byte)'>'])
                throw new CommandException("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
            StreamId after = id is [(byte)'$' or (byte)'+'] ? StreamId.Max : arguments.Id(i + options.Streams);
            if (found is not { } stream)
                continue;
            Ranks ranks = id is [(byte)'+'] ? new Ranks(stream.Items.Count - 1, Math.Min(stream.Length, 1)) : stream.EntriesAfter(after);
            if (ranks.Count == 0)
                continue;
            BeginStream(context.Reply, arguments[i], ref served);
            stream.WriteEntries(context.Reply, ranks.Take(options.Count));
        }

        EndStreams(context.Reply, start, served);
    }

    public static void ReadGroup(CommandContext context, CommandArguments arguments)
    {
        Options options = Parse(arguments, isGroup: true);
        var reads = new (ConsumerGroup Group, StreamId? After)?[options.Streams];
        for (int i = 0; i < reads.Length; i++)
        {
            ReadOnlySpan<byte> key = arguments[options.FirstKey + i];

            // A void evaluation continues, so that one fetch has all streams.
            if (ConsumerGroup.Find(StreamView.Find(context.Open(key)), arguments[options.Group]) is { } group)
                reads[i] = (group, ParseGroupId(arguments[options.FirstKey + options.Streams + i]));
            else if (!context.Transaction.IsVoid)
                throw StreamSyntax.NoKeyOrGroup(key, arguments[options.Group], " in XREADGROUP with GROUP option");
        }

        byte[] consumer = arguments[options.Group + 1].ToArray();
        (int start, int served) = (context.Reply.BeginAggregate(), 0);
        for (int i = 0; i < reads.Length; i++)
        {
            if (reads[i] is not var (group, after))
                continue;
            Ranks unread = after is null ? group.Stream.EntriesAfter(group.State.LastId).Take(options.Count) : default;
            if (after is not null || unread.Count > 0)
                BeginStream(context.Reply, arguments[options.FirstKey + i], ref served);
            if (after is not null)
                Redeliver(context, group, consumer, after.Value, options.Count);
            else if (unread.Count > 0)
                Deliver(context, group, options.NoAck ? null : consumer, unread);
            group.Touch(consumer, context.NowMs, isActive: unread.Count > 0 && !options.NoAck);
        }

        EndStreams(context.Reply, start, served);
    }

    /// <summary>Returns the ID after which the consumer's history starts, or null for new entries.</summary>
    private static StreamId? ParseGroupId(ReadOnlySpan<byte> text) => text switch
    {
        [(byte)'>'] => null,
        [(byte)'$' or (byte)'+'] => throw new CommandException(
            $"ERR The {(char)text[0]} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
            $"specifying a proper ID, or use the > ID to get new messages. The {(char)text[0]} ID would just return an empty result set."),
        _ => StreamSyntax.ParseId(text, defaultSequence: 0) is var id && id == StreamId.Max ? null : id,
    };

    /// <summary>Replies with new entries, and makes them pending unless <paramref name="owner"/> is null.</summary>
    private static void Deliver(CommandContext context, ConsumerGroup group, byte[]? owner, Ranks unread)
    {
        StreamView stream = group.Stream;
        stream.WriteEntries(context.Reply, unread);
        StreamProgress progress = new(stream.Header, stream.Length, stream.FirstId);
        GroupState state = group.State;
        foreach (StreamId id in group.IdsOf(unread))
        {
            state = progress.Advance(state, id);
            if (owner is not null)
                group.Deliver(id, new Delivery(context.NowMs, 1, owner));
        }

        group.State = state;
    }

    /// <summary>Replies with a consumer's pending entries. A deleted one has no fields.</summary>
    private static void Redeliver(CommandContext context, ConsumerGroup group, byte[] consumer, StreamId after, long count)
    {
        Ranks pending = group.Pending(consumer, after.Next, StreamId.Max).Take(count);
        context.Reply.Array(pending.Count);
        foreach (StreamId id in group.IdsOf(pending))
        {
            if (group.Stream.FindEntry(id, out long rank))
            {
                group.Stream.WriteEntry(context.Reply, rank);
                group.Deliver(id, new Delivery(context.NowMs, group.DeliveryOf(id)!.Value.Count + 1, consumer));
                continue;
            }

            context.Reply.Array(2);
            context.Reply.Id(id);
            context.Reply.NullArray();
        }
    }

    private static void BeginStream(RespWriter reply, ReadOnlySpan<byte> key, ref int served)
    {
        served++;
        if (!reply.IsResp3)
            reply.Array(2);
        reply.Bulk(key);
    }

    private static void EndStreams(RespWriter reply, int start, int served)
    {
        if (served == 0)
            reply.NullArray();
        else if (reply.IsResp3)
            reply.EndMap(start, served);
        else
            reply.EndArray(start, served);
    }

    private static Options Parse(CommandArguments arguments, bool isGroup)
    {
        Options options = new() { Count = long.MaxValue };
        for (int i = 1; i < arguments.Count && options.FirstKey == 0; i++)
        {
            int remaining = arguments.Count - i - 1;
            if (remaining > 0 && arguments.Is(i, "BLOCK"u8))
            {
                if (arguments.IntegerOr(++i, "ERR timeout is not an integer or out of range") < 0)
                    throw new CommandException("ERR timeout is negative");
            }
            else if (remaining > 0 && arguments.Is(i, "COUNT"u8))
            {
                options.Count = arguments.Integer(++i) is > 0 and var count ? count : long.MaxValue;
            }
            else if (remaining > 0 && arguments.Is(i, "STREAMS"u8))
            {
                (options.FirstKey, options.Streams) = remaining % 2 == 0 ? (i + 1, remaining / 2) : throw Unbalanced(isGroup);
            }
            else if (remaining > 1 && arguments.Is(i, "GROUP"u8))
            {
                options.Group = isGroup ? i + 1 : throw OnlyForGroups("GROUP");
                i += 2;
            }
            else
            {
                if (!arguments.Is(i, "NOACK"u8))
                    throw CommandException.Syntax();
                options.NoAck = isGroup ? true : throw OnlyForGroups("NOACK");
            }
        }

        if (options.FirstKey == 0)
            throw CommandException.Syntax();
        return isGroup && options.Group == 0 ? throw new CommandException("ERR Missing GROUP option for XREADGROUP") : options;
    }

    private static CommandException OnlyForGroups(string option) =>
        new($"ERR The {option} option is only supported by XREADGROUP. You called XREAD instead.");

    private static CommandException Unbalanced(bool isGroup) => new(
        $"ERR Unbalanced '{(isGroup ? "xreadgroup" : "xread")}' list of streams: for each stream key an ID or '{(isGroup ? '>' : '$')}' " +
        "must be specified.");

    /// <summary>The options of a read. <paramref name="FirstKey"/> and <paramref name="Group"/> are indexes of arguments.</summary>
    private record struct Options(int FirstKey, int Streams, int Group, long Count, bool NoAck);
}
