using System.Text;
using Grid.Client.Topics;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting;

/// <summary>Carries the messages that a script publishes in its reply, which the shard releases only after the commit.</summary>
/// <remarks>
/// Such a reply is a RESP push, in either protocol version: the channel and payload of each message, and then the script's result. The
/// caller receives it once, however often it retries, and publishes the messages. A shard channel is a simple string.
/// An entry for the audit log travels the same way, because only the port knows the user. Its channel is an error.
/// </remarks>
internal static class ScriptMessages
{
    /// <summary>Writes the part of a reply that precedes the script's result, if there are messages.</summary>
    public static void Write(RespWriter reply, ScriptCall call)
    {
        int count = call.Messages.Count + (call.Audited?.Count ?? 0);
        if (count == 0)
            return;
        reply.Raw(Encoding.ASCII.GetBytes($"{(char)RespType.Push}{(2 * count) + 1}\r\n"));
        foreach ((byte[] channel, byte[] payload, bool isSharded) in call.Messages)
        {
            if (isSharded)
                reply.Status(channel);
            else
                reply.Bulk(channel);
            reply.Bulk(payload);
        }

        foreach (string command in call.Audited ?? Enumerable.Empty<string>())
        {
            reply.Error("__grid__:audit");
            reply.Bulk(command);
        }
    }

    /// <summary>Returns the destructive commands that the reply to any command reports.</summary>
    public static string[] ReadAudited(ReadOnlySpan<byte> reply)
    {
        string[] commands = [];
        if (reply is not [(byte)RespType.Push, ..])
            return commands;
        RespReader reader = new(reply);
        for (long count = reader.Read().Number / 2; count > 0; count--)
        {
            RespValue channel = reader.Read();
            RespValue payload = reader.Read();
            if (channel.Type == RespType.Error)
                commands = [.. commands, Encoding.UTF8.GetString(payload.Text)];
        }

        return commands;
    }

    /// <summary>Publishes the messages in the reply to any command, and returns the reply for the client.</summary>
    public static ReadOnlySpan<byte> Publish(ReadOnlySpan<byte> reply, IClusterTopics bus)
    {
        if (reply is not [(byte)RespType.Push, ..])
            return reply;
        RespReader reader = new(reply);
        for (long count = reader.Read().Number / 2; count > 0; count--)
        {
            RespValue channel = reader.Read();
            RespValue payload = reader.Read();
            if (channel.Type != RespType.Error)
                PublishAsync(bus, channel.Text.ToArray(), payload.Text.ToArray(), channel.Type == RespType.Status).Ignore();
        }

        return reader.Rest;
    }

    /// <summary>Delivery is at most once, so a silo that is stopping drops the message and still returns the result.</summary>
    private static async Task PublishAsync(IClusterTopics bus, byte[] channel, byte[] payload, bool isSharded) =>
        await bus.PublishToAsync(channel, payload, isSharded).ConfigureAwait(false);
}
