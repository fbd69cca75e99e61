using System.Text;
using Grid.Client.Topics;
using Grid.Commands;
using Grid.Commands.Transactions;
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
        CommandContext context = run.Context;
        CommandArguments arguments = CommandArguments.Parse(command, run.Ranges);
        if (CommandTable.Standard.Find(arguments[0]) is not { } spec)
            return RunWithoutData(run, arguments, reply);
        if (spec.Name.StartsWith("GRID.", StringComparison.Ordinal))
            return NotAllowed;
        if (!spec.Accepts(arguments.Count))
            return WrongArity;
        if (spec.CanWrite && !run.CanWrite)
            return "ERR Write commands are not allowed from read-only scripts.";
        context.TryCall(context.Keyspace, command, reply);
        return null;
    }

    private static string? Publish(ScriptCall run, byte[] channel, byte[] payload, RespWriter reply)
    {
        if (run.Topics is not { } topics)
            return NotAllowed;
        if (channel.Length > TopicLimits.MaxNameBytes || payload.Length > TopicLimits.MaxPayloadBytes)
            return $"LIMIT a channel name can have at most 64 KiB, and a message {TopicLimits.MaxPayloadBytes >> 20} MiB";
        if (!topics.MayPublish(run.Context.Principal, channel))
            return "NOPERM This user lacks the permission 'Write' on the topic";
        run.Messages.Add((channel, payload));
        reply.Integer(topics.CountReceivers(channel));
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
                return Publish(run, arguments[1].ToArray(), arguments[2].ToArray(), reply);
            case ("PING" or "ECHO" or "TIME" or "PUBLISH" or "SPUBLISH", _):
                return WrongArity;
            case ("EVAL" or "EVAL_RO" or "EVALSHA" or "EVALSHA_RO" or "SCRIPT", _):
            case ("FCALL" or "FCALL_RO" or "FUNCTION" or "MULTI" or "EXEC" or "WATCH", _):
                return NotAllowed;
            default:
                return $"ERR Unknown command called from script: '{Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(name))}' " +
                    "does not exist, or needs all shards or a connection";
        }
    }
}
