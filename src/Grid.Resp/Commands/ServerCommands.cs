using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>The commands about the server: its time, role, replicas, disks and modules.</summary>
internal static class ServerCommands
{
    private static readonly TimeSpan ReplicaPollPeriod = TimeSpan.FromMilliseconds(250);

    public static RespCommand[] All =>
    [
        new("TIME", 1) { Handler = Time },
        new("ROLE", 1) { Handler = Role },
        new("WAIT", 3) { AsyncHandler = WaitAsync, Scheduling = Scheduling.Blocking, Traits = CommandTraits.NotInTransaction },
        new("WAITAOF", 4) { AsyncHandler = WaitForDisksAsync, Scheduling = Scheduling.Blocking, Traits = CommandTraits.NotInTransaction },
        new("LOLWUT", -1) { Handler = static (_, _, reply) => reply.Verbatim($"Grid, for clients of Redis ver. {RespServer.RedisVersion}\n") },
        new("MODULE LIST", 2) { Handler = static (_, _, reply) => reply.Array(0) },

        // These are the replies of a server whose latency monitor is off, as it is by default.
        new("LATENCY LATEST", 2) { Handler = static (_, _, reply) => reply.Array(0), Permissions = GridPermissions.View },
        new("LATENCY HISTORY", 3) { Handler = static (_, _, reply) => reply.Array(0), Permissions = GridPermissions.View },
        new("LATENCY RESET", -2) { Handler = static (_, _, reply) => reply.Integer(0), Permissions = GridPermissions.Administer },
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

        if (session.ReportedPrimary() is { } primary)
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

    private static async Task WaitAsync(RespSession session, RespRequest request, RespWriter reply) =>
        reply.Integer(await WaitForReplicasAsync(session, request).ConfigureAwait(false));

    /// <summary>With persisted writes, every copy that counts has the earlier writes on its disk. Otherwise no copy is known to.</summary>
    private static async Task WaitForDisksAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        long local = request.Arguments.Integer(1);
        if (local is not (0 or 1))
            throw new CommandException("ERR value is out of range, value must between 0 and 1");
        bool isPersisted = session.Server.Options.RespPersistedWrites;
        if (!isPersisted && local > 0)
            throw new CommandException("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
        if (!isPersisted && request.Arguments.NonNegative(2) > 0)
            throw new CommandException("ERR WAITAOF cannot be used when appendonly is disabled. Set Grid:RespPersistedWrites.");
        int replicas = await WaitForReplicasAsync(session, request).ConfigureAwait(false);
        reply.Array(2);
        reply.Integer(isPersisted);
        reply.Integer(isPersisted ? replicas : 0);
    }

    /// <summary>The earlier writes have been acknowledged, so every in-sync replica has them, and so will every replica that joins.</summary>
    /// <remarks>The last two arguments are the number of replicas and the timeout.</remarks>
    private static async Task<int> WaitForReplicasAsync(RespSession session, RespRequest request)
    {
        RespServer server = session.Server;
        long wanted = request.Arguments.Integer(request.Arguments.Count - 2);
        if (!NumberText.TryParse(request.Arguments[^1], out long timeoutMs))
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
        return replicas;

        TimeSpan Remaining() => timeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : timeout - server.Time.GetElapsedTime(startedAt);
    }
}
