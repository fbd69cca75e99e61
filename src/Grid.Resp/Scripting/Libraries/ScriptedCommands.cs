using System.Text;
using Grid.Client.Topics;
using Grid.Commands;
using Grid.Commands.Databases;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Decides which commands a script may call, and implements those that the engine does not have because they use no data.</summary>
internal static class ScriptedCommands
{
    private const string NotAllowed = "ERR This command is not allowed from script";
    private const string WrongArity = "ERR Wrong number of args calling command from script";

    /// <summary>Runs a command and writes its reply, which can be an error.</summary>
    /// <returns>The error if the script may not call the command, and otherwise null.</returns>
    public static string? Run(ScriptCall run, ReadOnlySpan<byte> command, RespWriter reply)
    {
        CommandArguments arguments = CommandArguments.Parse(command, run.Ranges);
        if (CommandTable.Standard.Find(arguments[0]) is not { } spec)
        {
            return DatabaseCalls.Find(arguments[0]) is { } whole
                ? RunOnDatabase(run, whole, arguments, reply)
                : RunWithoutData(run, arguments, reply);
        }

        if (spec.Name.StartsWith("GRID.", StringComparison.Ordinal))
            return NotAllowed;
        return spec.Accepts(arguments.Count) ? Call(run, spec, command, reply) : WrongArity;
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
        PooledBuffer translated = PooledBuffer.Rent(256);
        try
        {
            return Translate(run, arguments, translated) ?? Call(run, spec, translated.Span, reply);
        }
        finally
        {
            translated.Release();
        }
    }

    private static string? Translate(ScriptCall run, CommandArguments arguments, PooledBuffer translated)
    {
        try
        {
            DatabaseCalls.Translate(arguments, run.GetDatabases, new CommandWriter(translated));
            return null;
        }
        catch (CommandException invalid)
        {
            return invalid.Message;
        }
    }

    private static string? Select(ScriptCall run, CommandArguments arguments, RespWriter reply)
    {
        try
        {
            run.Keyspace = DatabaseCalls.KeyspaceOf(arguments.Integer(1), run.GetDatabases());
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
            return "NOPERM This user lacks the permission 'Write' on the topic";
        run.Messages.Add((channel, payload, isSharded));
        reply.Integer(topics.CountReceivers(channel, isSharded));
        return null;
    }

    private static string? RunWithoutData(ScriptCall run, CommandArguments arguments, RespWriter reply)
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
                reply.Bulk(run.Context.NowMs / 1000);
                reply.Bulk(run.Context.NowMs % 1000 * 1000);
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
            case ("EVAL" or "EVAL_RO" or "EVALSHA" or "EVALSHA_RO" or "SCRIPT", _):
            case ("FCALL" or "FCALL_RO" or "FUNCTION" or "MULTI" or "EXEC" or "DISCARD" or "WATCH" or "UNWATCH", _):
            case ("SUBSCRIBE" or "PSUBSCRIBE" or "SSUBSCRIBE" or "UNSUBSCRIBE" or "PUNSUBSCRIBE" or "SUNSUBSCRIBE", _):
            case ("ACL" or "AUTH" or "CLIENT" or "CLUSTER" or "CONFIG" or "HELLO" or "MONITOR" or "QUIT" or "RESET" or "ROLE" or "SYNC", _):
                return NotAllowed;
            default:
                return $"ERR Unknown command called from script: '{Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(name))}' " +
                    "does not exist, or needs a connection";
        }
    }
}
