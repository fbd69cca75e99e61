using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The commands that set up and test a connection.</summary>
internal static class ConnectionCommands
{
    private const CommandTraits Always = CommandTraits.Anonymous | CommandTraits.Subscribed | CommandTraits.NotQueued;
    private const CommandTraits Login = CommandTraits.Anonymous | CommandTraits.NotInTransaction;

    public static RespCommand[] All =>
    [
        new("PING", -1) { Handler = Ping, Traits = CommandTraits.Subscribed },
        new("ECHO", 2) { Handler = static (_, arguments, reply) => reply.Bulk(arguments[1]) },
        new("SELECT", 2) { Handler = Select },
        new("AUTH", -2) { AsyncHandler = AuthenticateAsync, Traits = Login },
        new("HELLO", -1) { AsyncHandler = HelloAsync, Traits = Login },
        new("QUIT", -1) { Handler = Quit, Traits = Always },
        new("RESET", 1) { AsyncHandler = ResetAsync, Traits = Always | CommandTraits.NeverMuted },
    ];

    private static void Ping(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count > 2)
            throw CommandException.WrongArity("PING");
        if (session.State is { IsResp3: false, IsSubscribed: true })
        {
            reply.Array(2);
            reply.Bulk("pong"u8);
            reply.Bulk(arguments.Count == 2 ? arguments[1] : default);
        }
        else if (arguments.Count == 2)
        {
            reply.Bulk(arguments[1]);
        }
        else
        {
            reply.Status("PONG"u8);
        }
    }

    private static void Select(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.State.Keyspace = DatabaseSelection.Find(session.State, arguments[1], out string? error)
            ?? throw new CommandException(error!);
        reply.Ok();
    }

    private static void Quit(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.End();
        reply.Ok();
    }

    private static async Task AuthenticateAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        int count = request.Arguments.Count;
        if (count > 3)
            throw CommandException.Syntax();
        await LogInAsync(session, count == 3 ? Text(request, 1) : null, Text(request, count - 1)).ConfigureAwait(false);
        reply.Ok();
    }

    private static async Task HelloAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        ClientState state = session.State;
        (bool? isResp3, int login, string? name) = ParseHello(request.Arguments);
        if (login > 0)
            await LogInAsync(session, Text(request, login), Text(request, login + 1)).ConfigureAwait(false);
        if (!session.Server.IsAuthenticated(state))
        {
            throw new CommandException(
                "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> " +
                "option can be used to authenticate the client and select the RESP protocol version at the same time");
        }

        (state.IsResp3, state.Name) = (isResp3 ?? state.IsResp3, name ?? state.Name);
        reply = new RespWriter(reply.Buffer, state.IsResp3);
        reply.Map(state.Role == PortRole.Sentinel ? 6 : 7);
        reply.Field("server").Bulk("redis"u8);
        reply.Field("version").Bulk(RespServer.RedisVersion);
        reply.Field("proto").Integer(state.IsResp3 ? 3 : 2);
        reply.Field("id").Integer(state.Id);
        reply.Field("mode").Bulk(state.Role.ToMode());
        if (state.Role != PortRole.Sentinel)
            reply.Field("role").Bulk(session.Successor() is null ? "master" : "replica");
        reply.Field("modules").Array(0);
    }

    private static (bool? IsResp3, int Login, string? Name) ParseHello(CommandArguments arguments)
    {
        if (arguments.Count == 1)
            return default;
        if (!NumberText.TryParse(arguments[1], out long version))
            throw new CommandException("ERR Protocol version is not an integer or out of range");
        if (version is not (2 or 3))
            throw new CommandException("NOPROTO unsupported protocol version");
        (int login, string? name) = (0, null);
        for (int i = 2; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "AUTH"u8) && i + 2 < arguments.Count)
                (login, i) = (i + 1, i + 2);
            else if (arguments.Is(i, "SETNAME"u8) && i + 1 < arguments.Count)
                name = ClientCommands.ParseName(arguments[++i], "Client names");
            else
                throw new CommandException($"ERR Syntax error in HELLO option '{CommandException.Quote(arguments[i])}'");
        }

        return (version == 3, login, name);
    }

    private static async Task LogInAsync(RespSession session, string? name, string secret)
    {
        string user = await session.Peer.LogInAsync(name, secret).ConfigureAwait(false);
        session.Server.LogIn(session.State, user);
    }

    private static Task ResetAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        ClientState state = session.State;
        state.Subscriptions?.Dispose();
        session.Server.Tracking.Stop(state);
        (state.Subscriptions, state.Transaction, state.Watched, state.Monitor) = (null, null, null, null);
        session.Server.LogIn(state, "");
        state.Keyspace = state.Databases[0];
        (state.IsResp3, state.Name, state.ReplyMode) = (false, "", ReplyMode.On);
        reply.Status("RESET"u8);
        return Task.CompletedTask;
    }

    private static string Text(RespRequest request, int index) => Encoding.UTF8.GetString(request.Arguments[index]);
}
