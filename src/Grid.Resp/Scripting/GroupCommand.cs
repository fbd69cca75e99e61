using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Resp.Scripting;

/// <summary>The shard's side of a group: consecutive calls of one connection that share a transaction.</summary>
/// <remarks>
/// <c>GRID.GROUP [keyspace command]...</c> replies with an array of the replies that the commands would have had on their own. If it can't,
/// as when a script fails after a write, it fails and changes nothing. The port then sends the commands one by one.
/// </remarks>
internal static class GroupCommand
{
    public const string Name = "GRID.GROUP";

    /// <summary>The time after which no further command starts. A group has the timeout of one script, and may be evaluated again.</summary>
    public static readonly TimeSpan MaxEvaluationTime = TimeSpan.FromMilliseconds(100);

    /// <summary>The reply is logged for a retry, so large reads are cheaper on their own.</summary>
    public const int MaxReplyBytes = 1 << 20;

    /// <summary>A script that names a key after a new stream ID needs no fetch on its own shard, but never finishes on another.</summary>
    public const int MaxFetchRounds = 16;

    public static CommandSpec Define(TimeProvider time) => new(Name, -3, KeyAccess.None, (context, arguments) => Run(context, arguments, time))
    {
        CanWrite = true,
        Keys = (0, 0, 1),
        FormatLevel = FormatLevels.Extended,
    };

    private static void Run(CommandContext context, CommandArguments arguments, TimeProvider time)
    {
        if (arguments.Count % 2 == 0)
            throw CommandException.Syntax();
        if (context.Transaction.Remote?.RoundsOfAttempt > MaxFetchRounds)
            throw CommandException.Limit($"a group can fetch its keys in at most {MaxFetchRounds} rounds");
        long startedAt = time.GetTimestamp();
        string keyspace = context.Keyspace;
        context.Reply.Array(arguments.Count / 2);
        for (int next = 1; next < arguments.Count; next += 2)
        {
            if (time.GetElapsedTime(startedAt) > MaxEvaluationTime)
                throw CommandException.Limit($"the commands of a group can run for at most {MaxEvaluationTime.TotalMilliseconds} ms");
            keyspace = arguments.Keyspace(next, keyspace);
            context.CallUnrelated(keyspace, arguments[next + 1], context.Reply);
            if (context.Reply.Buffer.Length > MaxReplyBytes)
                throw CommandException.Limit($"the reply to a group can have at most {MaxReplyBytes >> 20} MiB");
        }

        if (context.Transaction.WouldDropEvents)
            throw new CommandException("ERR The group would lose the events of a key that it creates and deletes");
    }
}
