using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>
/// The requests that make the ports of all silos act as one server. A request is a command that every port runs on its own state, and a
/// reply is in RESP2. The asking silo has checked the permissions.
/// </summary>
internal static class PeerRequests
{
    /// <summary>Long enough for the cluster to notice that a silo has failed.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    /// <summary>Runs a request of this silo or another.</summary>
    /// <returns>The reply, which may be an error.</returns>
    public static async Task<byte[]> ServeAsync(RespServer server, byte[] encoded)
    {
        RespWriter reply = new(PooledBuffer.Rent(256), isResp3: false);
        try
        {
            await Serve(server, new RespRequest(encoded), reply).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            reply.Buffer.Truncate(0);
            reply.Error(server.Describe(failure));
        }

        byte[] bytes = reply.Buffer.Span.ToArray();
        reply.Buffer.Release();
        return bytes;
    }

    /// <summary>Runs a request here and then on all other silos.</summary>
    /// <returns>The replies, of which this silo's is the first.</returns>
    /// <exception cref="CommandException">A silo replied with an error, or didn't respond.</exception>
    public static async Task<byte[][]> AskAllAsync(RespServer server, Action<CommandWriter> write)
    {
        byte[] request = RespRequest.Build(write).Encoded;
        byte[] own = RespErrors.ThrowIfError(await ServeAsync(server, request).ConfigureAwait(false));
        (string Silo, byte[]? Reply)[] others = await server.Cluster.AskOthersAsync(request, Timeout).ConfigureAwait(false);
        return [own, .. others.Select(static other => RespErrors.ThrowIfError(
            other.Reply ?? throw new CommandException($"TRYAGAIN Silo {other.Silo} did not respond. The command has run on the others.")))];
    }

    /// <summary>Runs a request on the silos that a connection <see cref="PortRoles.CoversAllSilos">covers</see>.</summary>
    /// <inheritdoc cref="AskAllAsync"/>
    public static async Task<byte[][]> AskAsync(RespSession session, Action<CommandWriter> write) => session.CoversAllSilos()
        ? await AskAllAsync(session.Server, write).ConfigureAwait(false)
        : [RespErrors.ThrowIfError(await ServeAsync(session.Server, RespRequest.Build(write).Encoded).ConfigureAwait(false))];

    /// <summary>Runs a request that acts on clients on the silos that a connection covers, and returns how many it found.</summary>
    /// <inheritdoc cref="FindClientsAsync(RespServer, Action{CommandWriter})"/>
    public static async Task<long> FindClientsAsync(RespSession session, Action<CommandWriter> write) => session.CoversAllSilos()
        ? await FindClientsAsync(session.Server, write).ConfigureAwait(false)
        : new RespReader((await AskAsync(session, write).ConfigureAwait(false))[0]).Read().Number;

    /// <summary>Runs a request that acts on clients on all silos, and returns how many it found.</summary>
    /// <exception cref="CommandException">A silo didn't respond, or none was found and a silo is suspended.</exception>
    public static async Task<long> FindClientsAsync(RespServer server, Action<CommandWriter> write)
    {
        bool wasIncomplete = server.Cluster.HasSuspendedSilos;
        long found = (await AskAllAsync(server, write).ConfigureAwait(false)).Sum(static reply => new RespReader(reply).Read().Number);
        return found > 0 || !(wasIncomplete || server.Cluster.HasSuspendedSilos)
            ? found
            : throw new CommandException("TRYAGAIN The client may be connected to a suspended silo.");
    }

    /// <summary>Adds the arguments of a command, from an index on.</summary>
    public static CommandWriter AddFrom(this CommandWriter command, CommandArguments arguments, int first)
    {
        for (int i = first; i < arguments.Count; i++)
            command.Add(arguments[i]);
        return command;
    }

    /// <summary>Reads a reply that is an array of strings.</summary>
    public static string[] ReadStrings(byte[] reply)
    {
        RespReader reader = new(reply);
        string[] strings = new string[reader.Read().Number];
        for (int i = 0; i < strings.Length; i++)
            strings[i] = Encoding.UTF8.GetString(reader.Read().Text);
        return strings;
    }

    private static Task Serve(RespServer server, RespRequest request, RespWriter reply)
    {
        CommandArguments arguments = request.Arguments;
        switch (Encoding.ASCII.GetString(arguments[0]))
        {
            case ConfigCommands.ExchangeRequest:
                return ConfigCommands.ServeExchangeAsync(server, arguments, reply);
            case ClientListCommands.ListRequest:
                ClientListCommands.ServeList(server, arguments, reply);
                break;
            case ClientListCommands.KillRequest:
                ClientListCommands.ServeKill(server, arguments, reply);
                break;
            case ClientListCommands.UnblockRequest:
                ClientListCommands.ServeUnblock(server, arguments, reply);
                break;
            case PortStatistics.ReadRequest:
                PortStatistics.ServeRead(server, reply);
                break;
            case PortStatistics.ResetRequest:
                PortStatistics.ServeReset(server, reply);
                break;
            case SlowLogCommands.Request:
                SlowLogCommands.Serve(server, arguments, reply);
                break;
            case ScriptLoading.FlushRequest:
                server.Scripts.Clear();
                reply.Ok();
                break;
            case ScriptLoading.TextRequest:
                ScriptLoading.ServeText(server, arguments, reply);
                break;
            case TrackingCommands.InvalidateRequest:
                TrackingCommands.ServeInvalidate(server, arguments, reply);
                break;
            case MonitorCommand.Request:
                MonitorCommand.Serve(server, arguments, reply);
                break;
            default:
                throw new CommandException("ERR A silo has an earlier version, which can't run this command. Finish the upgrade.");
        }

        return Task.CompletedTask;
    }
}
