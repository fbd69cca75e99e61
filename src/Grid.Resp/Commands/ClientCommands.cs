using System.Globalization;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The subcommands of CLIENT. They see the connections of this silo only.</summary>
internal static class ClientCommands
{
    private const int MaxNameBytes = 1024;

    public static RespCommand[] All =>
    [
        new("CLIENT ID", 2) { Handler = static (session, _, reply) => reply.Integer(session.State.Id) },
        new("CLIENT GETNAME", 2) { Handler = GetName },
        new("CLIENT SETNAME", 3) { Handler = SetName },
        new("CLIENT SETINFO", 4) { Handler = SetInfo },
        new("CLIENT REPLY", 3) { Handler = SetReplyMode, Traits = CommandTraits.NotInTransaction },
        new("CLIENT INFO", 2) { Handler = static (session, _, reply) => reply.Verbatim(Describe(session)) },
        new("CLIENT LIST", -2) { Handler = List, Permissions = GridPermissions.View },
        new("CLIENT KILL", -3) { Handler = Kill, Permissions = GridPermissions.Administer },
        new("CLIENT UNBLOCK", -3) { Handler = Unblock, Permissions = GridPermissions.Administer },
    ];

    /// <exception cref="CommandException">The name would break the output of CLIENT LIST.</exception>
    public static string ParseName(ReadOnlySpan<byte> name, string subject)
    {
        if (name.ContainsAnyExceptInRange((byte)'!', (byte)'~'))
            throw new CommandException($"ERR {subject} cannot contain spaces, newlines or special characters.");
        return name.Length <= MaxNameBytes ? Encoding.ASCII.GetString(name) : throw CommandException.Limit($"a name can have at most {MaxNameBytes} bytes");
    }

    private static void GetName(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (session.State.Name.Length == 0)
            reply.Null();
        else
            reply.Bulk(session.State.Name);
    }

    private static void SetName(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.State.Name = ParseName(arguments[2], "Client names");
        reply.Ok();
    }

    private static void SetInfo(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Is(2, "LIB-NAME"u8))
            session.State.LibraryName = ParseName(arguments[3], "lib-name");
        else if (arguments.Is(2, "LIB-VER"u8))
            session.State.LibraryVersion = ParseName(arguments[3], "lib-ver");
        else
            throw new CommandException($"ERR Unrecognized option '{CommandException.Quote(arguments[2])}'");
        reply.Ok();
    }

    private static void SetReplyMode(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        ClientState state = session.State;
        state.ReplyMode = arguments.Is(2, "ON"u8) ? ReplyMode.On
            : arguments.Is(2, "OFF"u8) ? ReplyMode.Off
            : !arguments.Is(2, "SKIP"u8) ? throw CommandException.Syntax()
            : state.ReplyMode == ReplyMode.Off ? ReplyMode.Off : ReplyMode.Skip;
        state.IsMuted = state.ReplyMode != ReplyMode.On;
        reply.Ok();
    }

    private static void List(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        IEnumerable<RespSession> listed = session.Server.Clients.All;
        if (arguments.Count > 3 && arguments.Is(2, "ID"u8))
        {
            HashSet<long> ids = [];
            for (int i = 3; i < arguments.Count; i++)
                ids.Add(arguments.Integer(i));
            listed = listed.Where(client => ids.Contains(client.State.Id));
        }
        else if (arguments.Count > 2)
        {
            listed = arguments.Count == 4 ? listed.Where(Filter(arguments, 2)) : throw CommandException.Syntax();
        }

        reply.Verbatim(string.Concat(listed.Select(Describe)));
    }

    private static void Kill(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        bool isByAddress = arguments.Count == 3;
        if (!isByAddress && arguments.Count % 2 != 0)
            throw CommandException.Syntax();
        string address = CommandException.Quote(arguments[2]);
        IEnumerable<RespSession> matching = session.Server.Clients.All.Where(client => !isByAddress || $"{client.Peer.RemoteEndPoint}" == address);
        bool skipsSelf = !isByAddress;
        for (int i = 2; i + 1 < arguments.Count; i += 2)
        {
            if (arguments.Is(i, "SKIPME"u8))
                skipsSelf = arguments.Is(i + 1, "YES"u8) || (arguments.Is(i + 1, "NO"u8) ? false : throw CommandException.Syntax());
            else
                matching = matching.Where(Filter(arguments, i));
        }

        RespSession[] killed = [.. matching.Where(client => !skipsSelf || client != session)];
        session.Server.Audit.Administers(session.State.User, $"CLIENT KILL of {killed.Length} connections");
        foreach (RespSession client in killed.Where(client => client != session))
            client.Peer.Close(null);
        if (killed.Contains(session))
            session.End();
        if (!isByAddress)
            reply.Integer(killed.Length);
        else if (killed.Length > 0)
            reply.Ok();
        else
            throw new CommandException("ERR No such client");
    }

    private static void Unblock(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        bool withError = arguments.Count == 4 && arguments.Is(3, "ERROR"u8);
        if (arguments.Count > 3 && !withError && !(arguments.Count == 4 && arguments.Is(3, "TIMEOUT"u8)))
            throw new CommandException("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        reply.Integer(session.Server.Clients.Find(arguments.Integer(2))?.State.Blocked?.TryUnblock(withError) == true);
    }

    private static Func<RespSession, bool> Filter(CommandArguments arguments, int index)
    {
        string value = CommandException.Quote(arguments[index + 1]);
        long id = arguments.Is(index, "ID"u8) ? arguments.Integer(index + 1) : 0;
        return CommandException.Quote(arguments[index]).ToUpperInvariant() switch
        {
            "ID" => client => client.State.Id == id,
            "ADDR" => client => $"{client.Peer.RemoteEndPoint}" == value,
            "LADDR" => client => $"{client.Peer.LocalEndPoint}" == value,
            "USER" => client => UserOf(client.State) == value,
            "TYPE" => value.ToUpperInvariant() switch
            {
                "NORMAL" => static client => !client.State.IsSubscribed,
                "PUBSUB" => static client => client.State.IsSubscribed,
                "MASTER" or "REPLICA" or "SLAVE" => static _ => false,
                _ => throw new CommandException($"ERR Unknown client type '{value}'"),
            },
            _ => throw CommandException.Syntax(),
        };
    }

    private static string UserOf(ClientState state) => state.User.Length > 0 ? state.User : "default";

    private static string Describe(RespSession session)
    {
        ClientState state = session.State;
        TimeProvider time = session.Server.Time;
        string flags = $"{(state.Blocked is { IsWaiting: true } ? "b" : "")}{(state.IsSubscribed ? "P" : "")}{(state.Transaction is null ? "" : "x")}";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"id={state.Id} addr={session.Peer.RemoteEndPoint} laddr={session.Peer.LocalEndPoint} name={state.Name} " +
            $"age={(long)time.GetElapsedTime(state.CreatedAt).TotalSeconds} idle={(long)time.GetElapsedTime(state.ActiveAt).TotalSeconds} " +
            $"flags={(flags.Length > 0 ? flags : "N")} db={state.Database} sub={state.Subscriptions?.Count(SubscriptionKind.Channel) ?? 0} " +
            $"psub={state.Subscriptions?.Count(SubscriptionKind.Pattern) ?? 0} ssub={state.Subscriptions?.Count(SubscriptionKind.Shard) ?? 0} " +
            $"multi={state.Transaction?.Commands.Count ?? -1} omem={session.Replies.Bytes} cmd={state.LastCommand} user={UserOf(state)} " +
            $"resp={(state.IsResp3 ? 3 : 2)} lib-name={state.LibraryName} lib-ver={state.LibraryVersion}\n");
    }
}
