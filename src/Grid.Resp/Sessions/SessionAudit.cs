using Grid.Resp.Scripting;

namespace Grid.Resp.Sessions;

/// <summary>Records the destructive commands of a connection under its user and address.</summary>
internal static class SessionAudit
{
    /// <param name="session">The connection.</param>
    /// <param name="command">The command's name and target, without keys or values.</param>
    public static void Audit(this RespSession session, string command) =>
        session.Server.Audit.Destroys(session.State.User, session.Peer.RemoteEndPoint, $"run {command}");

    /// <summary>Audits and publishes the messages in a shard's reply, and returns the reply for the client.</summary>
    public static ReadOnlySpan<byte> DeliverScriptMessages(this RespSession session, ReadOnlySpan<byte> reply)
    {
        foreach (string command in ScriptMessages.ReadAudited(reply))
            session.Audit($"{command} in a script");
        return ScriptMessages.Publish(reply, session.Server.Topics);
    }
}
