using System.Globalization;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>The subcommands of CLIENT that list and end the connections of all silos.</summary>
internal static class ClientListCommands
{
    /// <summary>The arguments are the caller's ID and the filters.</summary>
    public const string ListRequest = "CLIENTS";

    /// <summary>The arguments are the caller's ID and the filters.</summary>
    public const string KillRequest = "KILL";

    /// <summary>The arguments are a client's ID, and 1 for an error or 0 for a timeout.</summary>
    public const string UnblockRequest = "UNBLOCK";

    private const int FirstFilter = 2;

    public static RespCommand[] All =>
    [
        new("CLIENT INFO", 2) { Handler = static (session, _, reply) => reply.Verbatim(Describe(session)) },
        new("CLIENT LIST", -2) { AsyncHandler = ListAsync, Permissions = GridPermissions.View },
        new("CLIENT KILL", -3) { AsyncHandler = KillAsync, Permissions = GridPermissions.Administer },
        new("CLIENT UNBLOCK", -3) { AsyncHandler = UnblockAsync, Permissions = GridPermissions.Administer },
    ];

    public static void ServeList(RespServer server, CommandArguments arguments, RespWriter reply) =>
        reply.Bulk(string.Concat(Select(server, arguments, skipsCaller: false).Select(Describe)));

    public static void ServeKill(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        RespSession[] killed = Select(server, arguments, skipsCaller: true);
        foreach (RespSession client in killed)
        {
            if (client.State.Id == arguments.Integer(1))
                client.End();
            else
                client.Peer.Close(null);
        }

        reply.Integer(killed.Length);
    }

    public static void ServeUnblock(RespServer server, CommandArguments arguments, RespWriter reply) =>
        reply.Integer(server.Clients.Find(arguments.Integer(1))?.State.Blocked?.TryUnblock(withError: arguments.Integer(2) == 1) == true);

    private static async Task ListAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CommandArguments arguments = request.Arguments;
        if (arguments.Count > 3 && arguments.Is(2, "ID"u8) && !NumberText.TryParse(arguments[3], out long _))
            throw new CommandException("ERR Invalid client ID");
        byte[][] lists = await PeerRequests.AskAsync(
            session, command => command.Add(ListRequest).Add(session.State.Id).AddFrom(request.Arguments, 2)).ConfigureAwait(false);
        reply.Verbatim(string.Concat(lists.Select(static list => Encoding.UTF8.GetString(new RespReader(list).Read().Text))));
    }

    private static async Task KillAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        bool isByAddress = request.Arguments.Count == 3;
        session.Server.Audit.Administers(session.State.User, "CLIENT KILL");
        long killed = await PeerRequests.FindClientsAsync(session, command =>
        {
            command.Add(KillRequest).Add(session.State.Id);
            (isByAddress ? command.Add("SKIPME").Add("NO").Add("ADDR") : command).AddFrom(request.Arguments, 2);
        }).ConfigureAwait(false);
        if (!isByAddress)
            reply.Integer(killed);
        else if (killed > 0)
            reply.Ok();
        else
            throw new CommandException("ERR No such client");
    }

    private static async Task UnblockAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        int count = request.Arguments.Count;
        if (count > 4)
            throw CommandException.SubcommandSyntax(request.Arguments[1], "CLIENT");
        bool withError = count == 4 && request.Arguments.Is(3, "ERROR"u8);
        if (count == 4 && !withError && !request.Arguments.Is(3, "TIMEOUT"u8))
            throw new CommandException("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        long id = request.Arguments.Integer(2);
        reply.Integer(await PeerRequests.FindClientsAsync(
            session, command => command.Add(UnblockRequest).Add(id).Add(withError ? 1 : 0)).ConfigureAwait(false));
    }

    /// <summary>Returns this silo's connections that match all filters of a request.</summary>
    private static RespSession[] Select(RespServer server, CommandArguments arguments, bool skipsCaller)
    {
        IEnumerable<RespSession> matching = server.Clients.All;
        for (int i = FirstFilter; i < arguments.Count; i += 2)
        {
            if (i + 1 == arguments.Count)
                throw CommandException.Syntax();
            string name = CommandException.Quote(arguments[i]).ToUpperInvariant();
            if (name == "SKIPME")
            {
                skipsCaller = arguments.Is(i + 1, "YES"u8) || (arguments.Is(i + 1, "NO"u8) ? false : throw CommandException.Syntax());
                continue;
            }

            bool isNegated = name.StartsWith("NOT-", StringComparison.Ordinal);
            Func<RespSession, bool> filter = Filter(isNegated ? name[4..] : name, arguments, ref i);
            matching = matching.Where(client => filter(client) != isNegated);
        }

        long caller = arguments.Integer(1);
        return [.. matching.Where(client => !skipsCaller || client.State.Id != caller)];
    }

    /// <param name="name">The filter, in uppercase.</param>
    /// <param name="arguments">The request.</param>
    /// <param name="index">The position of the filter. It advances by one for each value after the first.</param>
    private static Func<RespSession, bool> Filter(string name, CommandArguments arguments, ref int index)
    {
        if (name == "ID")
        {
            HashSet<long> ids = [Positive(arguments, index + 1, "client-id")];
            for (; index + 2 < arguments.Count && NumberText.TryParse(arguments[index + 2], out long id); index++)
                ids.Add(id);
            return client => ids.Contains(client.State.Id);
        }

        string value = Encoding.UTF8.GetString(arguments[index + 1]);
        long number = name is "MAXAGE" or "IDLE" ? Seconds(arguments, index + 1, name.ToLowerInvariant())
            : name == "DB" ? arguments.Integer(index + 1) : 0;
        return name switch
        {
            "ADDR" => client => $"{client.Peer.RemoteEndPoint}" == value,
            "LADDR" => client => $"{client.Peer.LocalEndPoint}" == value,
            "USER" => client => client.State.DisplayedUser == value,
            "NAME" => client => client.State.Name == value,
            "LIB-NAME" => client => client.State.LibraryName == value,
            "LIB-VER" => client => client.State.LibraryVersion == value,
            "DB" => client => client.State.Database == number,
            "MAXAGE" => client => SecondsSince(client, client.State.CreatedAt) >= number,
            "IDLE" => client => SecondsSince(client, client.State.ActiveAt) >= number,
            "FLAGS" => client => value.All(FlagsOf(client.State).Contains),
            "TYPE" => value.ToUpperInvariant() switch
            {
                "NORMAL" => static client => !client.State.IsSubscribed,
                "PUBSUB" => static client => client.State.IsSubscribed,
                "MASTER" or "PRIMARY" or "REPLICA" or "SLAVE" => static _ => false,
                _ => throw new CommandException($"ERR Unknown client type '{CommandException.Quote(arguments[index + 1])}'"),
            },
            _ => throw CommandException.Syntax(),
        };
    }

    private static long Positive(CommandArguments arguments, int index, string subject) =>
        NumberText.TryParse(arguments[index], out long number) && number > 0
            ? number
            : throw new CommandException($"ERR {subject} should be greater than 0");

    private static long Seconds(CommandArguments arguments, int index, string subject) => NumberText.TryParse(arguments[index], out long _)
        ? Positive(arguments, index, subject)
        : throw new CommandException($"ERR {subject} is not an integer or out of range");

    private static long SecondsSince(RespSession session, long timestamp) => (long)session.Server.Time.GetElapsedTime(timestamp).TotalSeconds;

    private static string FlagsOf(ClientState state)
    {
        string flags = $"{(state.Monitor is null ? "" : "O")}{(state.Blocked is { IsWaiting: true } ? "b" : "")}" +
            $"{(state.IsSubscribed ? "P" : "")}{(state.Transaction is null ? "" : "x")}{(state.Tracker is null ? "" : "t")}";
        return flags.Length > 0 ? flags : "N";
    }

    private static string Describe(RespSession session)
    {
        ClientState state = session.State;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"id={state.Id} addr={session.Peer.RemoteEndPoint} laddr={session.Peer.LocalEndPoint} fd=-1 name={state.Name} " +
            $"age={SecondsSince(session, state.CreatedAt)} idle={SecondsSince(session, state.ActiveAt)} " +
            $"flags={FlagsOf(state)} db={state.Database} sub={state.Subscriptions?.Count(SubscriptionKind.Channel) ?? 0} " +
            $"psub={state.Subscriptions?.Count(SubscriptionKind.Pattern) ?? 0} ssub={state.Subscriptions?.Count(SubscriptionKind.Shard) ?? 0} " +
            $"multi={state.Transaction?.Commands.Count ?? -1} watch={state.Watched?.Versions.Count ?? 0} " +
            $"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 " +
            $"omem={session.Replies.Bytes} tot-mem={session.Replies.Bytes} events=r " +
            $"cmd={state.LastCommand} user={state.DisplayedUser} redir={state.Tracker?.Options.Redirect ?? -1} resp={(state.IsResp3 ? 3 : 2)} " +
            $"lib-name={state.LibraryName} lib-ver={state.LibraryVersion} tot-cmds={state.Commands}\n");
    }
}
