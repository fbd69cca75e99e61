using System.Globalization;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Commands.Unique;

/// <summary>Runs an <see cref="OperationKind.Set"/> as a command, so that it can become a transaction across shards.</summary>
/// <remarks>
/// <c>GRID.SET key value condition version flags expiry</c> has the fields of the operation. It replies with <c>OK</c>, or with the encoded
/// <see cref="OperationResult"/> if the condition does not hold.
/// </remarks>
internal static class SetCommand
{
    private const string Name = "GRID.SET";

    public static CommandSpec Spec { get; } = new(Name, 7, KeyAccess.Write, Set);

    /// <summary>Appends the command for a set.</summary>
    public static void Encode(in Operation set, PooledBuffer buffer)
    {
        buffer.WriteText(Name);
        buffer.WriteBytes(set.Key);
        buffer.WriteBytes(set.Value);
        foreach (long number in (ReadOnlySpan<long>)[(long)set.Condition, (long)set.Version, (long)set.Flags, set.TimeToLiveMs])
            buffer.WriteText(number.ToString(CultureInfo.InvariantCulture));
    }

    /// <summary>Returns whether an encoded set requires a version.</summary>
    public static bool IsVersioned(ReadOnlySpan<byte> command) =>
        (WriteCondition)CommandArguments.Parse(command, []).Integer(3) == WriteCondition.IfVersion;

    /// <summary>Replaces the command's result at the end of a reply with that of the set, or of another plain write.</summary>
    /// <param name="reply">The reply.</param>
    /// <param name="start">The position of the result.</param>
    public static void ConvertResult(PooledBuffer reply, int start)
    {
        SpanReader encoded = new(reply.Span[start..].ToArray());
        OperationResult result = OperationResult.Read(ref encoded);
        if (result.Status != OperationStatus.Ok)
            return;
        reply.Truncate(start);
        RespValue value = new RespReader(result.Value).Read();
        ReadOnlySpan<byte> text = value.Text;
        if (value.Type is RespType.Status or RespType.Integer)
            new OperationResult { Version = result.Version, Number = value.Number }.Write(reply);
        else if (result.Value.StartsWith("$"u8))
            reply.Write(text);
        else if (text.StartsWith("TRYAGAIN "u8) || text.StartsWith("CROSSSLOT "u8) || text.StartsWith("OOM "u8))
            HeldUp(text).Write(reply);
        else
            new OperationResult { Status = OperationStatus.Invalid, HasValue = true, Value = text }.Write(reply);
    }

    /// <summary>Returns the result for an error after which a retry can succeed. Its reason is the error without the code.</summary>
    private static OperationResult HeldUp(ReadOnlySpan<byte> error) =>
        new() { Status = OperationStatus.Overloaded, Number = 1, HasValue = true, Value = error[(error.IndexOf((byte)' ') + 1)..] };

    private static void Set(CommandContext context, CommandArguments arguments)
    {
        var condition = (WriteCondition)arguments.Integer(3);
        var flags = (OperationFlags)arguments.Integer(5);
        long timeToLiveMs = arguments.NonNegative(6);
        if (flags.HasFlag(OperationFlags.ReturnExisting))
            context.Demand(context.Keyspace, KeyAccess.Read);
        Entry entry = context.Transaction.OpenLocal(context.Keyspace, arguments[1]);
        bool holds = condition switch
        {
            WriteCondition.None => true,
            WriteCondition.IfAbsent => !entry.Exists,
            WriteCondition.IfPresent => entry.Exists,
            _ => entry.Exists && entry.HasVersion((ulong)arguments.Integer(4)),
        };
        if (!holds)
        {
            context.Reply.Bulk(QueryParts.Encode(buffer => Failure(entry, flags).Write(buffer)));
            return;
        }

        entry.SetString(arguments[2], flags.HasFlag(OperationFlags.KeepExpiry));
        if (timeToLiveMs != 0)
            entry.SetExpiry(flags.HasFlag(OperationFlags.ExpiresAt) ? timeToLiveMs : context.NowMs + timeToLiveMs);
        context.Reply.Ok();
    }

    private static OperationResult Failure(Entry entry, OperationFlags flags)
    {
        bool returnsValue = entry.Exists && flags.HasFlag(OperationFlags.ReturnExisting);
        if (returnsValue && entry.Type != EntryType.String)
            return new OperationResult { Status = OperationStatus.Invalid, Number = (long)entry.Type!.Value };
        return new OperationResult
        {
            Status = OperationStatus.ConditionFailed,
            HasValue = returnsValue,
            Value = returnsValue ? entry.ReadString(0, entry.StringLength) : default,
            Version = entry.Version,
            ExpiryUnixMs = entry.ExpiresAtMs,
        };
    }
}
