using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>CONFIG, for the Redis settings that have a meaning in Grid. A change lasts until this silo restarts.</summary>
internal static class ConfigCommands
{
    private static readonly Setting[] Settings =
    [
        new("appendonly", static session => session.Server.Options.DataDirectory.Length > 0 ? "yes" : "no"),
        new("databases", static session => session.Server.Databases.Count),
        new("maxclients", static session => session.Server.Options.MaxRespConnections),
        new("maxmemory", static session => session.Server.Options.MemoryBytesMax),
        new("maxmemory-policy", EvictionPolicy),
        new("notify-keyspace-events", static session => session.Server.Events.Classes, PrepareEvents),
        new("proto-max-bulk-len", static _ => RequestParser.MaxBulkBytes),
        new("replica-read-only", static _ => "yes"),
        new("save", static _ => ""),
        new("slowlog-log-slower-than", static session => session.Server.SlowLog.ThresholdMicroseconds, PrepareSlowLog),
        new("slowlog-max-len", static _ => SlowLog.MaxLength),
        new("timeout", static _ => 0),
    ];

    public static RespCommand[] All =>
    [
        new("CONFIG GET", -3) { Handler = Get },
        new("CONFIG SET", -4) { AsyncHandler = SetAsync, Permissions = GridPermissions.Administer },
    ];

    /// <summary>Returns the Redis name for the eviction of the connection's database.</summary>
    public static string EvictionPolicy(RespSession session) =>
        session.Server.Options.EvictionOf(session.State.Keyspace) switch
        {
            Storage.EvictionPolicy.LeastRecentlyUsed => "allkeys-lru",
            Storage.EvictionPolicy.LeastFrequentlyUsed => "allkeys-lfu",
            Storage.EvictionPolicy.SoonestToExpire => "volatile-ttl",
            _ => "noeviction",
        };

    private static void Get(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        HashSet<Setting> matching = [];
        for (int i = 2; i < arguments.Count; i++)
        {
            byte[] pattern = Encoding.UTF8.GetBytes(CommandException.Quote(arguments[i]).ToLowerInvariant());
            matching.UnionWith(Settings.Where(setting => Glob.IsMatch(pattern, Encoding.ASCII.GetBytes(setting.Name))));
        }

        reply.Map(matching.Count);
        foreach (Setting setting in matching)
            reply.Field(setting.Name).Bulk(FormattableString.Invariant($"{setting.Read(session)}"));
    }

    private static async Task SetAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        if (request.Arguments.Count % 2 != 0)
            throw CommandException.WrongArity("config|set");
        List<(string Text, Func<Task> Apply)> changes = [];
        for (int i = 2; i < request.Arguments.Count; i += 2)
        {
            (string name, string value) = (CommandException.Quote(request.Arguments[i]), CommandException.Quote(request.Arguments[i + 1]));
            Setting setting = Array.Find(Settings, known => known.Prepare is not null && known.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
                ?? throw new CommandException($"ERR CONFIG SET failed: '{name}' cannot be set. Change Grid's settings in the silo's configuration.");
            changes.Add(($"CONFIG SET {setting.Name} {value}", setting.Prepare!(session.Server, value)
                ?? throw new CommandException($"ERR CONFIG SET failed (possibly related to argument '{name}') - invalid value '{value}'")));
        }

        foreach ((string text, Func<Task> apply) in changes)
        {
            session.Server.Audit.Administers(session.State.User, text);
            await apply().ConfigureAwait(false);
        }

        reply.Ok();
    }

    private static Func<Task>? PrepareEvents(RespServer server, string value) =>
        EventClasses.Parse(value) is { } classes ? () => server.Events.SetClassesAsync(classes) : null;

    private static Func<Task>? PrepareSlowLog(RespServer server, string value) => NumberText.TryParse(Encoding.UTF8.GetBytes(value), out long threshold)
        ? () => Task.FromResult(server.SlowLog.ThresholdMicroseconds = threshold)
        : null;

    /// <summary>A Redis setting.</summary>
    /// <param name="Name">Its name.</param>
    /// <param name="Read">Returns its value.</param>
    /// <param name="Prepare">Returns the change to a value, or null if the value is invalid. Null for a read-only setting.</param>
    private sealed record Setting(string Name, Func<RespSession, object> Read, Func<RespServer, string, Func<Task>?>? Prepare = null);
}
