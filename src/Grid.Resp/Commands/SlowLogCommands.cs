using System.Globalization;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>SLOWLOG and COMMANDLOG, which merge the logs of all silos.</summary>
internal static class SlowLogCommands
{
    /// <summary>The argument is 1 to clear the log first. The reply has <see cref="FieldCount"/> strings for each entry.</summary>
    public const string Request = "SLOWLOG";

    private const int FieldCount = 6;
    private const int DefaultCount = 10;

    public static RespCommand[] All =>
    [
        new("SLOWLOG GET", -2) { AsyncHandler = ListAsync, Permissions = GridPermissions.View },
        new("SLOWLOG LEN", 2) { AsyncHandler = CountAsync, Permissions = GridPermissions.View },
        new("SLOWLOG RESET", 2) { AsyncHandler = ClearAsync, Permissions = GridPermissions.Administer },
        new("COMMANDLOG GET", 4) { AsyncHandler = ForSlowType(ListAsync), Permissions = GridPermissions.View },
        new("COMMANDLOG LEN", 3) { AsyncHandler = ForSlowType(CountAsync), Permissions = GridPermissions.View },
        new("COMMANDLOG RESET", 3) { AsyncHandler = ForSlowType(ClearAsync), Permissions = GridPermissions.Administer },
    ];

    public static void Serve(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Integer(1) == 1)
            server.SlowLog.Clear();
        SlowCommand[] entries = server.SlowLog.Entries;
        reply.Array(FieldCount * entries.Length);
        foreach (SlowCommand entry in entries)
        {
            reply.Bulk(entry.Id);
            reply.Bulk(entry.At.UtcTicks);
            reply.Bulk(entry.Duration.Ticks);
            reply.Bulk(entry.Name);
            reply.Bulk(entry.Address);
            reply.Bulk(entry.Client);
        }
    }

    /// <summary>COMMANDLOG has the arguments of SLOWLOG, followed by the type of the log.</summary>
    private static AsyncRespHandler ForSlowType(AsyncRespHandler handler) => (session, request, reply) =>
        request.Arguments.Is(request.Arguments.Count - 1, "SLOW"u8)
            ? handler(session, request, reply)
            : throw new CommandException("ERR type should be slow: Grid does not log large requests and replies");

    private static async Task ListAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        if (request.Arguments.Count > 3 && request.Arguments.Is(0, "SLOWLOG"u8))
            throw CommandException.SubcommandSyntax(request.Arguments[1], "SLOWLOG");
        long count = DefaultCount;
        if (request.Arguments.Count > 2 && !(NumberText.TryParse(request.Arguments[2], out count) && count >= -1))
            throw new CommandException("ERR count should be greater than or equal to -1");
        SlowCommand[] entries = await CollectAsync(session, clears: false).ConfigureAwait(false);
        entries = count >= 0 && count < entries.Length ? entries[..(int)count] : entries;
        reply.Array(entries.Length);
        foreach (SlowCommand entry in entries)
        {
            reply.Array(FieldCount);
            reply.Integer(entry.Id);
            reply.Integer(entry.At.ToUnixTimeSeconds());
            reply.Integer((long)entry.Duration.TotalMicroseconds);
            reply.Array(1);
            reply.Bulk(entry.Name);
            reply.Bulk(entry.Address);
            reply.Bulk(entry.Client);
        }
    }

    private static async Task CountAsync(RespSession session, RespRequest request, RespWriter reply) =>
        reply.Integer((await CollectAsync(session, clears: false).ConfigureAwait(false)).Length);

    private static async Task ClearAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        session.Server.Audit.Administers(session.State.User, "SLOWLOG RESET");
        await CollectAsync(session, clears: true).ConfigureAwait(false);
        reply.Ok();
    }

    /// <summary>Returns the latest entries of the silos that the connection covers, newest first.</summary>
    private static async Task<SlowCommand[]> CollectAsync(RespSession session, bool clears)
    {
        byte[][] logs = await PeerRequests.AskAsync(session, command => command.Add(Request).Add(clears ? 1 : 0)).ConfigureAwait(false);
        return [.. logs.SelectMany(static log => PeerRequests.ReadStrings(log).Chunk(FieldCount))
            .Select(static fields => new SlowCommand(
                Number(fields[0]), new DateTimeOffset(Number(fields[1]), TimeSpan.Zero), new TimeSpan(Number(fields[2])), fields[3], fields[4], fields[5]))
            .OrderByDescending(static entry => entry.At)
            .Take(session.Server.SlowLog.MaxLength)];

        static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
    }
}
