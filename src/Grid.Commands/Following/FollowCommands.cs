using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;

namespace Grid.Commands.Following;

/// <summary>The commands with which a link changes followed keyspaces. See src/docs/internals/following.md.</summary>
/// <remarks>They need no permission, because they need the link's token, which only the link's runner knows.</remarks>
internal static class FollowCommands
{
    private const int ArgumentsPerPosition = 3;

    public static CommandSpec[] All =>
    [
        new("GRID.FENCE", 6, KeyAccess.None, Fence) { CanWrite = true, Keys = (0, 0, 1) },
        new("GRID.FOLLOW", -10, KeyAccess.None, Follow) { CanWrite = true, Keys = (0, 0, 1) },
        new("GRID.FILL", 2, KeyAccess.Write, Fill) { Keys = (0, 0, 1) },
        new("GRID.MERGE", 1, KeyAccess.Write, Merge) { Keys = (0, 0, 1) },
    ];

    /// <summary><c>GRID.FENCE link token run shard KEEP|RESET</c> rejects earlier runs from now on, and replies with the record.</summary>
    private static void Fence(CommandContext context, CommandArguments arguments)
    {
        FollowFence fence = Begin(context, arguments);
        Entry entry = OpenRecord(context, arguments, ShardAt(arguments, 4));
        FollowRecord record = ReadRecord(entry, fence) ?? new FollowRecord(fence.Token, fence.Run);
        if (record.Run > fence.Run)
            throw Fenced("A later run has taken over the link");
        record.Run = fence.Run;
        if (arguments.Choice(5, "RESET"u8, "KEEP"u8))
            record.Positions.Clear();
        context.Reply.Bulk(Store(context, entry, record));
    }

    /// <summary>Applies a <see cref="FollowBatch"/>.</summary>
    private static void Follow(CommandContext context, CommandArguments arguments)
    {
        FollowFence fence = Begin(context, arguments);
        long count = arguments.NonNegative(5);
        if (count == 0 || count > (arguments.Count - 7) / ArgumentsPerPosition)
            throw CommandException.Syntax();
        List<int> shards = [];
        int next = 6;
        for (; shards.Count < count; next += ArgumentsPerPosition)
            shards.Add(Advance(context, arguments, fence, next));

        long clears = arguments.NonNegative(next++);
        if (clears > 0 && (clears != arguments.Count - next || shards.Count > 1))
            throw CommandException.Syntax();
        if (clears > 0)
            Clear(context, arguments.From(next));
        else
            Run(context, arguments.From(next));
        if (!context.Transaction.IsVoid && !context.Transaction.StaysWithin(shards))
            throw new CommandException("ERR a command uses a key of a shard that its batch does not name");
        context.Reply.Ok();
    }

    /// <summary><c>GRID.FILL changes</c> adds strings of a snapshot. It is valid only in a batch.</summary>
    /// <remarks>Unlike a piece, it opens no entry, which would cost several times as much as storing a small string.</remarks>
    private static void Fill(CommandContext context, CommandArguments arguments)
    {
        if (!context.Transaction.IsFollowing)
            throw new CommandException("ERR GRID.FILL is only for a link that follows another system");
        context.Transaction.Fill(context.Keyspace, arguments[1]);
        context.Reply.Ok();
    }

    /// <summary><c>GRID.MERGE</c> makes the unique indexes check its batch, as they check a client's call.</summary>
    private static void Merge(CommandContext context, CommandArguments arguments)
    {
        if (!context.Transaction.IsFollowing)
            throw new CommandException("ERR GRID.MERGE is only for a restore");
        context.Transaction.Fence.IsMerging = true;
        context.Reply.Ok();
    }

    private static FollowFence Begin(CommandContext context, CommandArguments arguments)
    {
        FollowFence fence = new(Encoding.UTF8.GetString(arguments[1]), Encoding.UTF8.GetString(arguments[2]), arguments.NonNegative(3));
        context.Transaction.Fence.BeginFollowing(fence.Token);
        return fence;
    }

    /// <summary>Evaluates <c>shard expected next</c>, and returns the shard.</summary>
    private static int Advance(CommandContext context, CommandArguments arguments, FollowFence fence, int index)
    {
        (string stream, int shard) = (Encoding.UTF8.GetString(arguments[4]), ShardAt(arguments, index));
        Entry entry = OpenRecord(context, arguments, shard);

        // A void evaluation continues, so that one fetch has the records and the keys of all commands.
        FollowRecord? record = ReadRecord(entry, fence);
        if (context.Transaction.IsVoid)
            return shard;
        if (record?.Run != fence.Run)
            throw Fenced($"Shard {shard} belongs to another run of the link");
        if (!arguments[index + 1].SequenceEqual(record.PositionOf(stream)))
            throw Fenced($"Shard {shard} is not at the expected position");
        record.SetPosition(stream, arguments[index + 2].ToArray());
        Store(context, entry, record);
        return shard;
    }

    private static void Clear(CommandContext context, CommandArguments keyspaces)
    {
        List<string> cleared = [];
        for (int index = 0; index < keyspaces.Count; index++)
        {
            cleared.Add(keyspaces.Keyspace(index, ""));
            context.Demand(cleared[^1], KeyAccess.Delete);
        }

        context.Transaction.Cleared = context.Transaction.Remote is null ? cleared : throw CommandException.Syntax();
    }

    private static void Run(CommandContext context, CommandArguments commands)
    {
        if (commands.Count % 2 != 0)
            throw CommandException.Syntax();
        (string keyspace, RespWriter reply) = (context.Keyspace, context.Reply);
        int start = reply.Buffer.Length;
        for (int next = 0; next < commands.Count; next += 2)
        {
            keyspace = commands.Keyspace(next, keyspace);
            try
            {
                context.Call(keyspace, commands[next + 1], reply);
            }
            catch (CommandException error) when (!error.IsFatal)
            {
                // An error that follows from a guess would otherwise cost a round for each command.
                if (!context.Transaction.IsVoid)
                    throw new CommandException($"ERR {NameOf(commands[next + 1])} failed in keyspace '{keyspace}': {error.Message}");
            }

            reply.Buffer.Truncate(start);
        }
    }

    private static int ShardAt(CommandArguments arguments, int index) =>
        arguments.NonNegative(index) is <= int.MaxValue and var shard ? (int)shard : throw CommandException.Syntax();

    private static Entry OpenRecord(CommandContext context, CommandArguments arguments, int shard) =>
        context.Transaction.OpenStaged(FollowRecord.KeyOf(shard, arguments[1]));

    /// <summary>Returns null if the shard has no record, or only that of an earlier link with the same name.</summary>
    private static FollowRecord? ReadRecord(Entry entry, FollowFence fence) =>
        entry.TryGetString(out ReadOnlySpan<byte> bytes) && !bytes.IsEmpty && FollowRecord.Read(bytes) is var record && record.Token == fence.Token
            ? record
            : null;

    private static ReadOnlySpan<byte> Store(CommandContext context, Entry entry, FollowRecord record)
    {
        PooledBuffer bytes = context.Transaction.Scratch.Buffer();
        record.Write(bytes);
        entry.SetString(bytes.Span);
        return bytes.Span;
    }

    private static string NameOf(ReadOnlySpan<byte> command) => CommandException.Quote(new SpanReader(command).ReadBytes());

    private static CommandException Fenced(string reason) => new($"FENCED {reason}");
}
