using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>MONITOR, which polls the <see cref="MonitorFeed"/> of every silo.</summary>
internal static class MonitorCommand
{
    /// <summary>The arguments are the client's ID, and 1 to poll or 0 to stop. The reply has the lines.</summary>
    public const string Request = "MONITOR";

    /// <summary>The lines show the keys and values of every database.</summary>
    private const GridPermissions Needed = GridPermissions.Administer | GridPermissions.Read;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(50);

    public static RespCommand Command => new("MONITOR", 1) { AsyncHandler = StartAsync, Permissions = Needed, Traits = CommandTraits.NotInTransaction };

    public static void Serve(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Integer(2) == 0)
            server.Monitor.Remove(arguments.Integer(1));
        reply.Strings(arguments.Integer(2) == 0 ? [] : server.Monitor.Take(arguments.Integer(1)));
    }

    private static async Task StartAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        if (session.State.Monitor is null)
        {
            session.Server.Audit.Administers(session.State.User, "MONITOR");

            // Each run has its own ID, so that the end of an earlier one on this connection doesn't end it.
            long run = session.Server.Clients.NextId();
            await AskAsync(session, run, polls: true).ConfigureAwait(false);
            session.State.Monitor = run;
            _ = RunAsync(session, run);
        }

        reply.Ok();
    }

    private static Task<byte[][]> AskAsync(RespSession session, long run, bool polls) =>
        PeerRequests.AskAsync(session, command => command.Add(Request).Add(run).Add(polls ? 1 : 0));

    private static async Task RunAsync(RespSession session, long run)
    {
        RespServer server = session.Server;
        try
        {
            while (IsRunning())
            {
                await Task.Delay(PollPeriod, server.Time).ConfigureAwait(false);
                byte[][] replies = await AskAsync(session, run, polls: true).ConfigureAwait(false);
                if (!IsRunning())
                    break;
                server.Demand(session.State, Needed, "MONITOR");
                if (session.Replies.Bytes > Subscriptions.MaxOutputBytes)
                    throw CommandException.Limit($"MONITOR has fallen more than {Subscriptions.MaxOutputBytes >> 20} MiB behind");

                // A line starts with its time. The sort is stable, so each silo's lines keep their order.
                IEnumerable<string> lines = replies.SelectMany(PeerRequests.ReadStrings)
                    .OrderBy(static line => line[..line.IndexOf(' ', StringComparison.Ordinal)], StringComparer.Ordinal);
                session.Replies.Append(Encoding.ASCII.GetBytes(string.Concat(lines.Select(static line => $"+{line}\r\n"))));
            }
        }
        catch (Exception failure)
        {
            // The client must not take the remaining lines for all commands.
            session.Replies.Append(Encoding.UTF8.GetBytes($"-{server.Describe(failure).ReplaceLineEndings(" ")}\r\n"));
            session.End();
        }

        await ((Task)AskAsync(session, run, polls: false)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        bool IsRunning() => session.State.Monitor == run && !session.Disconnected.IsCancellationRequested;
    }
}
