using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>Commands for the entries that a consumer group has received but not acknowledged.</summary>
internal static class PendingCommands
{
    private const long DefaultClaimCount = 100;
    private const long MaxClaimCount = long.MaxValue / 16;

    /// <summary>How many pending entries XAUTOCLAIM examines for each one that it may claim.</summary>
    private const long AttemptsPerClaim = 10;

    public static void Acknowledge(CommandContext context, CommandArguments arguments)
    {
        long acknowledged = 0;
        if (ConsumerGroup.Find(StreamView.Find(context.Open(arguments[1])), arguments[2]) is { } group)
        {
            for (int i = 3; i < arguments.Count; i++)
                arguments.Id(i);
            for (int i = 3; i < arguments.Count; i++)
                acknowledged += group.Acknowledge(arguments.Id(i)) ? 1 : 0;
        }

        context.Reply.Integer(acknowledged);
    }

    public static void List(CommandContext context, CommandArguments arguments)
    {
        if (arguments.Count == 3)
        {
            Summarize(context.Reply, RequireGroup(context, arguments));
            return;
        }

        if (arguments.Count is < 6 or > 9)
            throw CommandException.Syntax();
        (long minIdleMs, int at) = arguments.Is(3, "IDLE"u8) ? (arguments.Integer(4), 5) : (0, 3);
        if (arguments.Count < at + 3)
            throw CommandException.Syntax();
        (long count, StreamId start, StreamId end) = (arguments.Integer(at + 2), arguments.Start(at), arguments.End(at + 1));
        ConsumerGroup group = RequireGroup(context, arguments);
        bool isOfConsumer = arguments.Count > at + 3;
        Ranks ranks = isOfConsumer ? group.Pending(arguments[at + 3], start, end) : group.Pending(start, end);
        RespWriter reply = context.Reply;
        (int array, long listed) = (reply.BeginAggregate(), 0);
        for (long rank = ranks.First; rank < ranks.End && listed < count; rank++)
        {
            StreamId id = group.Stream.IdAt(rank);
            ReadOnlySpan<byte> stored = isOfConsumer ? group.StoredDeliveryOf(id) : group.Stream.Items[rank].Value;
            if (!IsIdle(Delivery.ReadTime(stored), minIdleMs, context.NowMs))
                continue;
            Delivery delivery = Delivery.Read(stored);
            listed++;
            reply.Array(4);
            reply.Id(id);
            reply.Bulk(delivery.Consumer);
            reply.Integer(Math.Max(0, context.NowMs - delivery.TimeMs));
            reply.Integer(delivery.Count);
        }

        reply.EndArray(array, listed);
    }

    public static void Claim(CommandContext context, CommandArguments arguments)
    {
        ConsumerGroup group = RequireGroup(context, arguments);
        long minIdleMs = arguments.IntegerOr(4, "ERR Invalid min-idle-time argument for XCLAIM");
        int end = 5;
        while (end < arguments.Count && StreamId.TryParse(arguments[end], defaultSequence: 0, out _))
            end++;
        ClaimOptions options = ParseClaimOptions(arguments, end, context.NowMs);

        // Redis 7.0 logs a read of a new entry only as a claim that moves the group to the entry.
        bool isReplay = context.Transaction.IsReplay, isLoggedRead = isReplay && end == 6 && arguments.Id(5) == options.LastId;
        if (options.LastId > group.State.LastId)
            group.State = isLoggedRead ? ProgressOf(group.Stream).Advance(group.State, options.LastId) : group.State with { LastId = options.LastId };

        byte[] consumer = arguments[3].ToArray();
        (int array, long claimed) = (context.Reply.BeginAggregate(), 0);
        for (int i = 5; i < end; i++)
        {
            StreamId id = arguments.Id(i);
            Delivery? delivery = group.DeliveryOf(id);
            if (!group.Stream.FindEntry(id, out long rank))
            {
                group.Acknowledge(id);
            }
            else if (delivery is null ? options.Force : IsIdle(delivery.Value.TimeMs, minIdleMs, context.NowMs))
            {
                claimed++;
                WriteClaimed(context.Reply, group.Stream, rank, options.JustId);
                long count = options.RetryCount >= 0 ? options.RetryCount : (delivery?.Count ?? 1) + (options.JustId ? 0 : 1);
                group.Deliver(id, new Delivery(options.TimeMs, count, consumer));
            }
        }

        context.Reply.EndArray(array, claimed);
        if (isReplay && claimed > 0)
            group.TouchAsLogged(consumer, options.TimeMs);
        else
            group.Touch(consumer, context.NowMs, isActive: claimed > 0);
    }

    public static void AutoClaim(CommandContext context, CommandArguments arguments)
    {
        (long minIdleMs, StreamId start) = (arguments.IntegerOr(4, "ERR Invalid min-idle-time argument for XAUTOCLAIM"), arguments.Start(5));
        (long count, bool justId) = ParseAutoClaimOptions(arguments);
        ConsumerGroup group = RequireGroup(context, arguments);
        Ranks pending = group.Pending(start, StreamId.Max);
        List<(StreamId Id, long Rank, long Deliveries)> claimed = [];
        List<StreamId> deleted = [];
        long next = pending.First;
        for (long end = pending.Take(count * AttemptsPerClaim).End; next < end && claimed.Count + deleted.Count < count; next++)
        {
            StreamId id = group.Stream.IdAt(next);
            long deliveredMs = Delivery.ReadTime(group.Stream.Items[next].Value);
            if (!group.Stream.FindEntry(id, out long rank))
                deleted.Add(id);
            else if (IsIdle(deliveredMs, minIdleMs, context.NowMs))
                claimed.Add((id, rank, Delivery.Read(group.Stream.Items[next].Value).Count + (justId ? 0 : 1)));
        }

        RespWriter reply = context.Reply;
        reply.Array(3);
        reply.Id(next < pending.End ? group.Stream.IdAt(next) : StreamId.Min);
        reply.Array(claimed.Count);
        foreach ((_, long rank, _) in claimed)
            WriteClaimed(reply, group.Stream, rank, justId);
        reply.Array(deleted.Count);
        foreach (StreamId id in deleted)
        {
            reply.Id(id);
            group.Acknowledge(id);
        }

        byte[] consumer = arguments[3].ToArray();
        foreach ((StreamId id, _, long deliveries) in claimed)
            group.Deliver(id, new Delivery(context.NowMs, deliveries, consumer));
        group.Touch(consumer, context.NowMs, isActive: claimed.Count > 0);
    }

    private static void Summarize(RespWriter reply, ConsumerGroup group)
    {
        Ranks pending = group.Pending();
        reply.Array(4);
        reply.Integer(pending.Count);
        if (pending.Count == 0)
        {
            reply.Null();
            reply.Null();
            reply.NullArray();
            return;
        }

        reply.Id(group.Stream.IdAt(pending.First));
        reply.Id(group.Stream.IdAt(pending.End - 1));
        (int array, long owners, Ranks consumers) = (reply.BeginAggregate(), 0, group.Consumers);
        for (long rank = consumers.First; rank < consumers.End; rank++)
        {
            byte[] name = group.ConsumerAt(rank).Name;
            if (group.Pending(name).Count is not (> 0 and var owned))
                continue;
            owners++;
            reply.Array(2);
            reply.Bulk(name);
            reply.Bulk(owned);
        }

        reply.EndArray(array, owners);
    }

    private static StreamProgress ProgressOf(StreamView stream) => new(stream.Header, stream.Length, stream.FirstId);

    private static bool IsIdle(long deliveredMs, long minIdleMs, long nowMs) => minIdleMs <= 0 || nowMs - deliveredMs >= minIdleMs;

    private static void WriteClaimed(RespWriter reply, StreamView stream, long rank, bool justId)
    {
        if (justId)
            reply.Id(stream.IdAt(rank));
        else
            stream.WriteEntry(reply, rank);
    }

    private static ConsumerGroup RequireGroup(CommandContext context, CommandArguments arguments) =>
        ConsumerGroup.Find(StreamView.Find(context.Open(arguments[1])), arguments[2]) ?? throw StreamSyntax.NoKeyOrGroup(arguments[1], arguments[2]);

    private static ClaimOptions ParseClaimOptions(CommandArguments arguments, int first, long nowMs)
    {
        ClaimOptions options = new() { TimeMs = nowMs, RetryCount = -1 };
        for (int i = first; i < arguments.Count; i++)
        {
            bool hasValue = i + 1 < arguments.Count;
            if (arguments.Is(i, "FORCE"u8))
                options.Force = true;
            else if (arguments.Is(i, "JUSTID"u8))
                options.JustId = true;
            else if (hasValue && arguments.Is(i, "IDLE"u8))
                options.TimeMs = unchecked(nowMs - arguments.IntegerOr(++i, "ERR Invalid IDLE option argument for XCLAIM"));
            else if (hasValue && arguments.Is(i, "TIME"u8))
                options.TimeMs = arguments.IntegerOr(++i, "ERR Invalid TIME option argument for XCLAIM");
            else if (hasValue && arguments.Is(i, "RETRYCOUNT"u8))
                options.RetryCount = arguments.IntegerOr(++i, "ERR Invalid RETRYCOUNT option argument for XCLAIM");
            else if (hasValue && arguments.Is(i, "LASTID"u8))
                options.LastId = arguments.Id(++i);
            else
                throw new CommandException($"ERR Unrecognized XCLAIM option '{CommandException.Quote(arguments[i])}'");
        }

        // A client with a skewed clock can send an impossible time.
        return options.TimeMs < 0 || options.TimeMs > nowMs ? options with { TimeMs = nowMs } : options;
    }

    private static (long Count, bool JustId) ParseAutoClaimOptions(CommandArguments arguments)
    {
        const string InvalidCount = "ERR COUNT must be > 0";
        (long count, bool justId) = (DefaultClaimCount, false);
        for (int i = 6; i < arguments.Count; i++)
        {
            if (i + 1 < arguments.Count && arguments.Is(i, "COUNT"u8))
                count = arguments.IntegerOr(++i, InvalidCount) is > 0 and <= MaxClaimCount and var given ? given : throw new CommandException(InvalidCount);
            else
                justId = arguments.Is(i, "JUSTID"u8) ? true : throw CommandException.Syntax();
        }

        return (count, justId);
    }

    private record struct ClaimOptions(long TimeMs, long RetryCount, StreamId LastId, bool Force, bool JustId);
}
