using System.Text;
using Grid.Client.Topics;
using Grid.Commands;
using Grid.Commands.Databases;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;
using Grid.Security.Users;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Decides which commands a script may call, and implements those that the engine does not have because they use no data.</summary>
internal static class ScriptedCommands
{
    private const string NotAllowed = "ERR This command is not allowed from script";
    private const string WrongArity = "ERR Wrong number of args calling command from script";

    /// <summary>Runs <see cref="ScriptCall.Command"/> and writes its reply, which can be an error.</summary>
    /// <returns>The error if the script may not call the command, and otherwise null.</returns>
    public static string? Run(ScriptCall run, RespWriter reply)
    {
        ReadOnlySpan<byte> command = run.Command.Span;
        CommandArguments arguments = run.Arguments;
        if (CommandTable.Standard.Find(arguments[0]) is not { } spec)
        {
            if (DatabaseCalls.Find(arguments[0]) is { } whole)
                return RunOnDatabase(run, whole, arguments, reply);
            if (arguments.Is(0, "MOVE"u8))
                return arguments.Count == 3 ? RunTranslated(run, CommandTable.Standard.Find("GRID.MOVE"u8)!, arguments, reply) : WrongArity;
            if (arguments.Is(0, "RESTORE-ASKING"u8))
                return arguments.Count >= 4 ? RunTranslated(run, CommandTable.Standard.Find("RESTORE"u8)!, arguments, reply) : WrongArity;
            return RunWithoutData(run, arguments, command, reply);
        }

        if (spec.Name.StartsWith("GRID.", StringComparison.Ordinal))
            return NotAllowed;

        // The engine has only the subcommand USAGE.
        if (spec.Name == "MEMORY" && run.Port?.TryRun(run, arguments, command, reply) == true)
            return null;
        if (!spec.Accepts(arguments.Count))
            return WrongArity;
        return spec.Name == "COPY" ? RunTranslated(run, spec, arguments, reply) : Call(run, spec, command, reply);
    }

    private static string? Call(ScriptCall run, CommandSpec spec, ReadOnlySpan<byte> command, RespWriter reply)
    {
        if (spec.CanWrite && !run.CanWrite)
            return "ERR Write commands are not allowed from read-only scripts.";
        run.Context.TryCall(run.Keyspace, command, reply);
        return null;
    }

    private static string? RunOnDatabase(ScriptCall run, CommandSpec spec, CommandArguments arguments, RespWriter reply)
    {
        // The flushes have other arguments after their translation.
        if (!spec.Accepts(arguments.Count) && (spec.Access & KeyAccess.Delete) == 0)
            return WrongArity;
        int replyStart = reply.Buffer.Length;
        string? refusal = RunTranslated(run, spec, arguments, reply);
        bool hasSucceeded = refusal is null && reply.Buffer.Span[replyStart] != (byte)RespType.Error;
        if (hasSucceeded && DatabaseCalls.DescribeIfDestructive(arguments, run.Keyspace) is { } command)
            (run.Audited ??= []).Add(command);
        return refusal;
    }

    /// <summary>Runs a command that the engine has under another name, or with keyspaces in place of database numbers.</summary>
    private static string? RunTranslated(ScriptCall run, CommandSpec spec, CommandArguments arguments, RespWriter reply)
    {
        PooledBuffer translated = PooledBuffer.Rent(256);
        try
        {
            return TryTranslate(run, spec, arguments, new CommandWriter(translated)) ?? Call(run, spec, translated.Span, reply);
        }
        finally
        {
            translated.Release();
        }
    }

    /// <returns>The error if an argument is invalid, and otherwise null.</returns>
    private static string? TryTranslate(ScriptCall run, CommandSpec spec, CommandArguments arguments, CommandWriter translated)
    {
        try
        {
            if (spec.Name.StartsWith(DatabaseCommands.Prefix, StringComparison.Ordinal))
                DatabaseCalls.Translate(arguments, run.GetDatabases, translated);
            else
                TranslateDestination(run, spec, arguments, translated);
            return null;
        }
        catch (CommandException invalid)
        {
            return invalid.Message;
        }
    }

    private static void TranslateDestination(ScriptCall run, CommandSpec spec, CommandArguments arguments, CommandWriter translated)
    {
        translated.Add(spec.Name);
        for (int i = 1; i < arguments.Count; i++)
        {
            if (spec.Name == "GRID.MOVE" && i == 2)
                translated.Add(KeyspaceAt(run, arguments, i));
            else if (spec.Name == "COPY" && i > 2 && i + 1 < arguments.Count && arguments.Is(i, "DB"u8))
                translated.Add("KEYSPACE").Add(KeyspaceAt(run, arguments, ++i));
            else
                translated.Add(arguments[i]);
        }
    }

    private static string KeyspaceAt(ScriptCall run, CommandArguments arguments, int index) =>
        DatabaseCalls.KeyspaceOf(arguments.Integer(index), run.GetDatabases());

    private static string? Select(ScriptCall run, CommandArguments arguments, RespWriter reply)
    {
        try
        {
            run.Keyspace = KeyspaceAt(run, arguments, 1);
        }
        catch (CommandException invalid)
        {
            return invalid.Message;
        }

        reply.Ok();
        return null;
    }

    private static string? Publish(ScriptCall run, byte[] channel, byte[] payload, bool isSharded, RespWriter reply)
    {
        if (run.Topics is not { } topics)
            return NotAllowed;
        if (channel.Length > TopicLimits.MaxNameBytes || payload.Length > TopicLimits.MaxPayloadBytes)
            return $"LIMIT a channel name can have at most 64 KiB, and a message {TopicLimits.MaxPayloadBytes >> 20} MiB";
        if (isSharded && channel.AsSpan().IndexOf("\r\n"u8) >= 0)
            return "ERR A script can't publish to a shard channel whose name has a line break";
        if (!topics.MayPublish(run.Context.Principal, channel))
            return $"NOPERM This user lacks the grant '{UserGrant.ForTopic(channel, isPattern: false, GridPermissions.Write)}'";
        run.Messages.Add((channel, payload, isSharded));
        reply.Integer(topics.CountReceivers(channel, isSharded));
        return null;
    }

    private static string? RunWithoutData(ScriptCall run, CommandArguments arguments, ReadOnlySpan<byte> command, RespWriter reply)
    {
        string name = CommandException.Quote(arguments[0]).ToUpperInvariant();
        switch (name, arguments.Count)
        {
            case ("PING", 1):
                reply.Status("PONG"u8);
                return null;
            case ("PING" or "ECHO", 2):
                reply.Bulk(arguments[1]);
                return null;
            case ("TIME", 1):
                reply.Array(2);
                reply.Bulk(run.TimestampUs / TimeSpan.MicrosecondsPerSecond);
                reply.Bulk(run.TimestampUs % TimeSpan.MicrosecondsPerSecond);
                return null;
            case ("PUBLISH" or "SPUBLISH", 3):
                return Publish(run, arguments[1].ToArray(), arguments[2].ToArray(), isSharded: name == "SPUBLISH", reply);
            case ("SELECT", 2):
                return Select(run, arguments, reply);

            // No replica or disk has the script's writes yet.
            case ("WAIT", 3):
                reply.Integer(0);
                return null;
            case ("WAITAOF", 4):
                reply.Raw("*2\r\n:0\r\n:0\r\n"u8);
                return null;
            case ("PING" or "ECHO" or "TIME" or "PUBLISH" or "SPUBLISH" or "SELECT" or "WAIT" or "WAITAOF", _):
                return WrongArity;
            case ("CLUSTER", > 1) when arguments.Is(1, "RESET"u8):
                return NotAllowed;
            case (_, _) when run.Port?.TryRun(run, arguments, command, reply) == true:
                return null;
            case ("EVAL" or "EVAL_RO" or "EVALSHA" or "EVALSHA_RO" or "SCRIPT", _):
            case ("FCALL" or "FCALL_RO" or "FUNCTION" or "MULTI" or "EXEC" or "DISCARD" or "WATCH" or "UNWATCH", _):
            case ("SUBSCRIBE" or "PSUBSCRIBE" or "SSUBSCRIBE" or "UNSUBSCRIBE" or "PUNSUBSCRIBE" or "SUNSUBSCRIBE", _):
            case ("ACL" or "AUTH" or "CLIENT" or "CONFIG" or "HELLO" or "MONITOR" or "QUIT" or "RESET" or "ROLE" or "SYNC", _):
            case ("LATENCY" or "MODULE" or "PSYNC" or "REPLCONF", _):
            case ("BGREWRITEAOF" or "BGSAVE" or "DEBUG" or "FAILOVER" or "REPLICAOF" or "SAVE" or "SHUTDOWN" or "SLAVEOF", _):
                return NotAllowed;
            default:
                return $"ERR Unknown command called from script: '{Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(name))}' " +
                    "does not exist, or needs a connection";
        }
    }
}
