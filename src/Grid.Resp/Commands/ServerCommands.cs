using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The commands about the server: TIME, ROLE and WAIT.</summary>
internal static class ServerCommands
{
    private static readonly TimeSpan ReplicaPollPeriod = TimeSpan.FromMilliseconds(250);

    public static RespCommand[] All =>
    [
        new("TIME", 1) { Handler = Time },
        new("ROLE", 1) { Handler = Role },
        new("WAIT", 3) { AsyncHandler = WaitAsync, Scheduling = Scheduling.Blocking, Traits = CommandTraits.NotInTransaction },
    ];

    private static void Time(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        DateTimeOffset now = session.Server.Time.GetUtcNow();
        reply.Array(2);
        reply.Bulk(now.ToUnixTimeSeconds());
        reply.Bulk(now.Ticks % TimeSpan.TicksPerSecond / TimeSpan.TicksPerMicrosecond);
    }

    private static void Role(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (session.State.Role == PortRole.Sentinel)
        {
            reply.Array(2);
            reply.Bulk("sentinel"u8);
            reply.Strings([session.Server.Options.RespSentinelName]);
            return;
        }

        if (session.Successor() is { } primary)
        {
            reply.Array(5);
            reply.Bulk("slave"u8);
            reply.Bulk(primary.Host);
            reply.Integer(primary.Port);
            reply.Bulk("connected"u8);
            reply.Integer(0);
            return;
        }

        reply.Array(3);
        reply.Bulk("master"u8);
        reply.Integer(0);
        reply.Array(0);
    }

    /// <summary>The earlier writes have been acknowledged, so every in-sync replica has them, and so will every replica that joins.</summary>
    private static async Task WaitAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        RespServer server = session.Server;
        long wanted = request.Arguments.Integer(1);
        if (!NumberText.TryParse(request.Arguments[2], out long timeoutMs))
            throw new CommandException("ERR timeout is not an integer or out of range");
        TimeSpan timeout = timeoutMs >= 0 ? BlockingCommands.ToTimeout(timeoutMs) : throw new CommandException("ERR timeout is negative");
        long startedAt = server.Time.GetTimestamp();
        int replicas = 0;
        await BlockingCommands.BlockAsync(session, async blocked =>
        {
            while ((replicas = await server.Data.CountReplicasAsync(wanted).ConfigureAwait(false)) < wanted && Remaining() > TimeSpan.Zero)
            {
                blocked.IsWaiting = true;
                TimeSpan delay = TimeSpan.FromTicks(Math.Clamp(Remaining().Ticks, TimeSpan.TicksPerMillisecond, ReplicaPollPeriod.Ticks));
                await Task.Delay(delay, server.Time, blocked.Token).ConfigureAwait(false);
            }
        }).ConfigureAwait(false);
        reply.Integer(replicas);

        TimeSpan Remaining() => timeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : timeout - server.Time.GetElapsedTime(startedAt);
    }
}
