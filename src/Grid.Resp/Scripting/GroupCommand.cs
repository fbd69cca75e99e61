using System.Globalization;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Resp.Scripting;

/// <summary>The shard's side of a group: consecutive calls of one connection that share a transaction.</summary>
/// <remarks>
/// <c>GRID.GROUP [keyspace command]...</c> replies with an array of the replies that the commands would have had on their own. If it can't,
/// it fails and changes nothing. The error <c>ALONE index...</c> names the commands that are the reason.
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

    private const string AloneCode = "ALONE";

    public static CommandSpec Define(TimeProvider time) => new(Name, -3, KeyAccess.None, (context, arguments) => Run(context, arguments, time))
    {
        CanWrite = true,
        Keys = (0, 0, 1),
    };

    /// <summary>Returns the indexes of the commands that an encoded error names, or null if it concerns the whole group.</summary>
    public static int[]? ReadRefused(ReadOnlySpan<byte> error) =>
        Encoding.ASCII.GetString(error[1..]).TrimEnd().Split(' ') is [AloneCode, .. var indexes]
            ? Array.ConvertAll(indexes, static index => int.Parse(index, CultureInfo.InvariantCulture))
            : null;

    private static void Run(CommandContext context, CommandArguments arguments, TimeProvider time)
    {
        if (arguments.Count % 2 == 0)
            throw CommandException.Syntax();
        if (context.Transaction.Remote?.RoundsOfAttempt > MaxFetchRounds)
            throw CommandException.Limit($"a group can fetch its keys in at most {MaxFetchRounds} rounds");
        List<int> refused = [];
        try
        {
            RunCommands(context, arguments, time, refused);
        }
        catch (CommandException) when (refused.Count > 0 && !context.HasYielded)
        {
            // The later commands ran only to find all refusals in one attempt.
        }

        if (refused.Count == 0)
            return;
        context.Transaction.AbandonGroup();
        throw new CommandException($"{AloneCode} {string.Join(' ', refused)}");
    }

    private static void RunCommands(CommandContext context, CommandArguments arguments, TimeProvider time, List<int> refused)
    {
        Transaction transaction = context.Transaction;
        GroupGuard guard = transaction.BeginGroup();
        long startedAt = time.GetTimestamp();
        string keyspace = context.Keyspace;
        int transientKeys = 0;
        context.Reply.Array(arguments.Count / 2);
        for (int next = 1; next < arguments.Count; next += 2)
        {
            if (time.GetElapsedTime(startedAt) > MaxEvaluationTime)
                throw CommandException.Limit($"the commands of a group can run for at most {MaxEvaluationTime.TotalMilliseconds} ms");
            keyspace = arguments.Keyspace(next, keyspace);
            int transientBefore = transientKeys;
            bool isEquivalent = TryRun(context, guard, keyspace, arguments[next + 1]);
            if (!transaction.IsVoid)
                transientKeys = transaction.TransientKeys;
            if (!isEquivalent || transientKeys > transientBefore)
                refused.Add(next / 2);
            if (context.Reply.Buffer.Length > MaxReplyBytes)
                throw CommandException.Limit($"the reply to a group can have at most {MaxReplyBytes >> 20} MiB");
        }
    }

    /// <summary>Returns false if the command was refused, has failed after a write, or has a large reply or effect.</summary>
    private static bool TryRun(CommandContext context, GroupGuard guard, string keyspace, ReadOnlySpan<byte> command)
    {
        long maxWritten = context.Transaction.WrittenBytes + command.Length + GroupGuard.MaxBytes;
        long maxReply = context.Reply.Buffer.Length + GroupGuard.MaxBytes;
        guard.HasRefused = false;
        try
        {
            context.CallUnrelated(keyspace, command, context.Reply);
        }
        catch (CommandException error) when (guard.HasRefused || !(error.IsFatal || context.Transaction.IsVoid))
        {
            return false;
        }

        return !guard.HasRefused && context.Transaction.WrittenBytes <= maxWritten && context.Reply.Buffer.Length <= maxReply;
    }
}
