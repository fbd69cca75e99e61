using System.Net;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Scripting.Runtime;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>Runs the port's own commands for a script, on the silo of its shard and in a session that has no connection.</summary>
/// <remarks>Thread-safe. The script blocks its shard in the meantime, so no such command may wait for a shard.</remarks>
/// <param name="getServer">Returns the state of this silo's port, also if the silo does not listen.</param>
/// <param name="countKeys">Returns the statistics of all keyspaces without a request to a shard.</param>
internal sealed class ScriptPort(Func<RespServer> getServer, Func<Task<IReadOnlyList<KeyspaceReport>>> countKeys) : IScriptPort
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public bool TryRun(ScriptCall call, CommandArguments arguments, ReadOnlySpan<byte> encoded, RespWriter reply)
    {
        RespServer server = getServer();
        if (server.Commands.Find(arguments[0]) is not { } parent || !IsAllowed(parent.Name, arguments))
            return false;

        // A handler can wait for other silos, and can take the locks of other shards.
        call.Context.LeaveSharedThread();
        try
        {
            RespCommand command = server.Commands.Identify(arguments);
            if (!command.Accepts(arguments.Count))
                throw new CommandException("ERR Wrong number of args calling command from script");
            Demand(server, call.Context.Principal, command);
            RespRequest request = new(encoded);
            reply.Raw(Task.Run(() => RunAsync(server, call.Context.Principal, command, request, reply.IsResp3)).WaitAsync(Timeout)
                .GetAwaiter().GetResult());
        }
        catch (TimeoutException)
        {
            throw new CommandException($"TRYAGAIN {parent.Name} got no response from the other silos") { IsFatal = true };
        }
        catch (Exception failure) when (failure is not (OutOfMemoryException or CommandException { IsFatal: true }))
        {
            reply.Error(server.Describe(failure));
        }

        return true;
    }

    public bool? IsPermitted(ScriptCall call, CommandArguments arguments)
    {
        RespServer server = getServer();
        if (Identify(server, arguments) is not { } command)
            return null;
        ulong principal = call.Context.Principal;
        if ((command.Permissions & ~PermissionsOnCluster(server.Users, principal)) != GridPermissions.None)
            return false;
        if (principal != 0 && command.Name is "PUBLISH" or "SPUBLISH" && arguments.Count > 1)
            return server.Users.Find(principal)?.OnTopic(arguments[1]).HasFlag(GridPermissions.Write) == true;
        return call.Context.IsPermitted(call.Keyspace, command.Spec?.Access ?? KeyAccess.None);
    }

    public byte[]? FindScript(string sha) => getServer().Scripts.Find(sha);

    public async Task<byte[]?> FetchScriptAsync(string silo, string sha)
    {
        RespServer server = getServer();
        byte[] request = RespRequest.Build(text => text.Add(ScriptLoading.TextRequest).Add(sha)).Encoded;
        byte[]? reply = silo == server.Cluster.Topology.Local.Silo
            ? await PeerRequests.ServeAsync(server, request).ConfigureAwait(false)
            : await server.Cluster.AskOneAsync(silo, request, Timeout).ConfigureAwait(false);
        return reply is null ? null : new RespReader(RespErrors.ThrowIfError(reply)).Read().Text.ToArray();
    }

    /// <summary>Returns whether Redis lets a script call a command that the engine does not run.</summary>
    private static bool IsAllowed(string name, CommandArguments arguments) => name switch
    {
        "ASKING" or "CLUSTER" or "COMMAND" or "COMMANDLOG" or "INFO" or "LASTSAVE" or "LOLWUT" or "PUBSUB" or "READONLY" or "READWRITE"
            or "SLOWLOG" => true,
        "MEMORY" => arguments.Count > 1 && !arguments.Is(1, "USAGE"u8),
        "ACL" or "CLIENT" or "CONFIG" or "FUNCTION" or "LATENCY" or "MODULE" or "SCRIPT" => arguments.Count > 1 && arguments.Is(1, "HELP"u8),
        _ => false,
    };

    private static RespCommand? Identify(RespServer server, CommandArguments arguments)
    {
        try
        {
            return server.Commands.Identify(arguments);
        }
        catch (CommandException)
        {
            return null;
        }
    }

    /// <summary>A call does not identify a user who has all data permissions, so it gets those that all such users have.</summary>
    private static GridPermissions PermissionsOnCluster(UserTable users, ulong principal) => principal != 0
        ? users.Find(principal)?.Everywhere ?? GridPermissions.None
        : users.All.Where(static user => user.HasAllData).Aggregate(GridPermissions.All, static (common, user) => common & user.Everywhere);

    private static void Demand(RespServer server, ulong principal, RespCommand command)
    {
        GridPermissions missing = command.Permissions & ~PermissionsOnCluster(server.Users, principal);
        if (missing == GridPermissions.None)
            return;
        string user = server.Users.Find(principal)?.Name ?? "(unknown)";
        server.Audit.Denied(user, $"run {command.Name} in a script, which needs {missing} on the cluster");
        throw new CommandException(principal != 0
            ? $"NOPERM This user lacks the grant '{UserGrant.For(keyspace: null, missing)}'"
            : $"NOPERM In a script, {command.Name} needs the permission '{missing}' on the cluster for every user who has all data permissions");
    }

    private static RespSession CreateSession(RespServer server, RespCommand command, bool isResp3)
    {
        RespSession session = new(server, new NoConnection(server.Options.RespPort));
        session.State.IsResp3 = isResp3;

        // The shard does not know which port has received the script.
        bool isOfCluster = command.Name.Split(' ')[0] is "ASKING" or "CLUSTER" or "READONLY" or "READWRITE";
        if (isOfCluster && server.Cluster.Topology.Local.ClusterPort != 0)
            session.State.Role = PortRole.Cluster;
        return session;
    }

    private async Task<byte[]> RunAsync(RespServer server, ulong principal, RespCommand command, RespRequest request, bool isResp3)
    {
        using RespSession session = CreateSession(server, command, isResp3);
        session.State.SetUser("", server.Users.Find(principal)?.RedisKeyspace);
        RespWriter reply = new(PooledBuffer.Rent(256), isResp3);
        try
        {
            if (command.Name == "INFO")
                await ScriptInfo.RunAsync(session, command, request, reply, () => CountVisibleKeysAsync(server, principal)).ConfigureAwait(false);
            else if (command.Handler is { } handler)
                handler(session, request.Arguments, reply);
            else
                await command.AsyncHandler!(session, request, reply).ConfigureAwait(false);
            return reply.Buffer.Span.ToArray();
        }
        finally
        {
            reply.Buffer.Release();
        }
    }

    private async Task<KeyspaceReport[]> CountVisibleKeysAsync(RespServer server, ulong principal)
    {
        IReadOnlyList<KeyspaceReport> reports = await countKeys().ConfigureAwait(false);
        KnownUser? user = server.Users.Find(principal);
        return [.. reports.Where(report => principal == 0 || user?.EffectiveOn(Encoding.UTF8.GetBytes(report.Name)) > GridPermissions.None)];
    }

    private sealed class NoConnection(int port) : IRespPeer
    {
        public EndPoint? RemoteEndPoint => null;

        public EndPoint? LocalEndPoint => new IPEndPoint(IPAddress.Any, port);

        public void OnOutput()
        {
        }

        public void Close(string? violation)
        {
        }

        public Task<string> LogInAsync(string? name, string secret) => throw new NotSupportedException("A script can't log in.");
    }
}
