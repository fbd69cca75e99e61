using System.Buffers.Binary;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Batches;

/// <summary>Commands for optimistic transactions: two read a version, and one runs other commands if conditions hold.</summary>
internal static class BatchCommands
{
    private const int FirstCondition = 3;
    private const int ArgumentsPerCondition = 4;

    public static CommandSpec[] All =>
    [
        new("GRID.VERSION", 2, KeyAccess.Read, static (c, a) => WriteVersion(c.Reply, c.Open(a[1]).Version)),
        new("GRID.WATCH", 2, KeyAccess.Read, Watch),

        // The keys are in several keyspaces and in nested commands, so the sender chooses the shard.
        new("GRID.BATCH", -3, KeyAccess.None, Batch) { CanWrite = true, Keys = (0, 0, 1) },
    ];

    /// <summary><c>GRID.WATCH key</c> is like <c>GRID.VERSION</c>, but a missing key also gets a version, which any write ends.</summary>
    private static void Watch(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        WriteVersion(context.Reply, entry.Exists ? entry.Version : context.Transaction.AbsentKeys.Watch(entry.Keyspace, entry.Key, entry.Hash));
    }

    private static void WriteVersion(RespWriter reply, ulong version)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, version);
        reply.Bulk(bytes);
    }

    /// <summary><c>GRID.BATCH ATOMIC|MULTI conditions [keyspace key VERSION|PRESENT|ABSENT version]... [keyspace command]...</c></summary>
    private static void Batch(CommandContext context, CommandArguments arguments)
    {
        bool isAtomic = arguments.Choice(1, "ATOMIC"u8, "MULTI"u8);
        long conditions = arguments.NonNegative(2);
        if (conditions > (arguments.Count - FirstCondition) / ArgumentsPerCondition || (arguments.Count - FirstCondition) % 2 != 0)
            throw CommandException.Syntax();
        (string keyspace, RespWriter reply) = (context.Keyspace, context.Reply);
        int next = FirstCondition;
        for (int index = 0; index < conditions; index++, next += ArgumentsPerCondition)
        {
            keyspace = arguments.Keyspace(next, keyspace);
            if (Holds(context, keyspace, arguments.From(next + 1)))
                continue;
            reply.Integer(index);
            return;
        }

        reply.Array((arguments.Count - next) / 2);
        for (; next < arguments.Count; next += 2)
        {
            keyspace = arguments.Keyspace(next, keyspace);
            if (isAtomic)
                context.Call(keyspace, arguments[next + 1], reply);
            else
                CallUnlessDenied(context, keyspace, arguments[next + 1], reply);
        }
    }

    /// <summary>Runs a command of a MULTI batch. Its error is its reply, except that a missing permission ends the batch.</summary>
    private static void CallUnlessDenied(CommandContext context, string keyspace, ReadOnlySpan<byte> command, RespWriter reply)
    {
        int start = reply.Buffer.Length;
        if (!context.TryCall(keyspace, command, reply) && reply.Buffer.Span[start..] is var error && error.StartsWith("-NOPERM "u8))
            throw new CommandException($"EXECABORT Transaction discarded because of: {Encoding.UTF8.GetString(error[1..^2])}");
    }

    /// <summary>Evaluates <c>key kind version</c>.</summary>
    private static bool Holds(CommandContext context, string keyspace, CommandArguments condition)
    {
        context.Demand(keyspace, KeyAccess.Read);
        Entry entry = context.Transaction.Open(keyspace, condition[0]);
        if (!condition.Is(1, "VERSION"u8))
            return entry.Exists == condition.Choice(1, "PRESENT"u8, "ABSENT"u8);
        ulong version = condition[2].Length == sizeof(ulong)
            ? BinaryPrimitives.ReadUInt64LittleEndian(condition[2])
            : throw new CommandException("ERR a version must have 8 bytes");
        return entry.Version == version
            || (!entry.Exists && version != 0 && context.Transaction.AbsentKeys.VersionOf(keyspace, entry.Key, entry.Hash) == version);
    }
}
