using System.Globalization;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>CONFIG, for the Redis settings that have a meaning in Grid. A change applies to all silos, while any of them runs.</summary>
internal static class ConfigCommands
{
    /// <summary>The arguments and the reply are the name, stamp and value of each <see cref="SettingChange"/> that a silo knows.</summary>
    public const string ExchangeRequest = "SETTINGS";

    private const string NotAnInteger = "argument couldn't be parsed into an integer";

    /// <summary>These only choose an encoding in Redis, with its defaults. Setup scripts and tests set them, so Grid stores them.</summary>
    private static readonly (string Name, long Default)[] Encodings =
    [
        ("hash-max-listpack-entries", 512), ("hash-max-listpack-value", 64), ("hll-sparse-max-bytes", 3000), ("list-compress-depth", 0),
        ("list-max-listpack-size", -2), ("set-max-intset-entries", 512), ("set-max-listpack-entries", 128), ("set-max-listpack-value", 64),
        ("stream-node-max-bytes", 4096), ("stream-node-max-entries", 100), ("zset-max-listpack-entries", 128), ("zset-max-listpack-value", 64),
    ];

    private static readonly Setting[] Settings =
    [
        new("appendonly", static session => session.Server.Options.DataDirectory.Length > 0 ? "yes" : "no"),
        new("databases", static session => session.State.Databases.Count),
        new("maxclients", static session => session.Server.Options.MaxRespConnections),
        new("maxmemory", static session => session.Server.Options.MemoryBytesMax),
        new("maxmemory-policy", EvictionPolicy),
        new("notify-keyspace-events", static session => session.Server.Events.Classes, PrepareEvents) { Explain = ExplainEvents },
        new("proto-max-bulk-len", static _ => RequestParser.MaxBulkBytes),
        new("replica-read-only", static _ => "yes"),
        new("save", static _ => ""),
        new("slowlog-log-slower-than", static session => session.Server.SlowLog.ThresholdMicroseconds, PrepareSlowLog),
        new("slowlog-max-len", static session => session.Server.SlowLog.MaxLength, PrepareSlowLogLength)
        {
            Explain = static value => ExplainRange(value, SlowLog.LengthLimit),
        },
        new("timeout", static session => session.Server.IdleTimeout.Seconds, PrepareTimeout)
        {
            Explain = static value => ExplainRange(value, int.MaxValue),
        },
        .. Encodings.SelectMany(static encoding => new[] { encoding.Name, encoding.Name.Replace("listpack", "ziplist", StringComparison.Ordinal) }
            .Distinct().Select(name => new Setting(name, session => session.Server.Settings.Find(encoding.Name) as object ?? encoding.Default, PrepareEncoding)
            {
                StoredAs = encoding.Name,
            })),
    ];

    public static RespCommand[] All =>
    [
        new("CONFIG GET", -3) { Handler = Get },
        new("CONFIG SET", -4) { AsyncHandler = SetAsync, Permissions = GridPermissions.Administer },
        new("CONFIG RESETSTAT", 2) { AsyncHandler = ResetStatisticsAsync, Permissions = GridPermissions.Administer },
    ];

    /// <summary>Makes all silos adopt each other's changes.</summary>
    /// <exception cref="CommandException">A silo didn't respond.</exception>
    public static Task ExchangeAsync(RespServer server) => ExchangeAsync(server, []);

    public static Task ServeExchangeAsync(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        string[] fields = new string[arguments.Count - 1];
        for (int i = 0; i < fields.Length; i++)
            fields[i] = Encoding.UTF8.GetString(arguments[i + 1]);
        Task applied = MergeAsync(server, fields);
        reply.Strings(Encode(server.Settings.All));
        return applied;
    }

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
            throw CommandException.Syntax();
        List<SettingChange> changes = [];
        for (int i = 2; i < request.Arguments.Count; i += 2)
        {
            (string name, string value) = (CommandException.Quote(request.Arguments[i]), CommandException.Quote(request.Arguments[i + 1]));
            Setting setting = Find(name)
                ?? throw new CommandException($"ERR Unknown option or number of arguments for CONFIG SET - '{name}'");

            // Setting a value that is already in effect is no change, even if the setting is read-only.
            if (setting is { Prepare: null } && FormattableString.Invariant($"{setting.Read(session)}") == value)
                continue;
            if (setting.Prepare?.Invoke(session.Server, value) is null)
            {
                string reason = setting.Prepare is null ? "can't set immutable config" : setting.Explain(value);
                throw new CommandException($"ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}");
            }

            changes.Add(new SettingChange(setting.StoredAs, 0, value));
        }

        // The first exchange brings the latest stamps, so that this change wins over them whatever the clocks say.
        await ExchangeAsync(session.Server).ConfigureAwait(false);
        long stamp = session.Server.Settings.NextStamp();
        changes.ForEach(change => session.Server.Audit.Administers(session.State.User, $"CONFIG SET {change.Name} {change.Value}"));
        await ExchangeAsync(session.Server, changes.Select(change => change with { Stamp = stamp++ })).ConfigureAwait(false);
        reply.Ok();
    }

    private static async Task ResetStatisticsAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        session.Server.Audit.Administers(session.State.User, "CONFIG RESETSTAT");
        await PeerRequests.AskAsync(session, static command => command.Add(PortStatistics.ResetRequest)).ConfigureAwait(false);
        reply.Ok();
    }

    private static async Task ExchangeAsync(RespServer server, IEnumerable<SettingChange> changes)
    {
        byte[][] replies = await PeerRequests.AskAllAsync(server, command =>
        {
            command.Add(ExchangeRequest);
            Array.ForEach(Encode(server.Settings.All.Concat(changes)), field => command.Add(field));
        }).ConfigureAwait(false);
        await Task.WhenAll(replies.Select(reply => MergeAsync(server, PeerRequests.ReadStrings(reply)))).ConfigureAwait(false);
    }

    private static string[] Encode(IEnumerable<SettingChange> changes) =>
        [.. changes.SelectMany(static change => new[] { change.Name, change.Stamp.ToString(CultureInfo.InvariantCulture), change.Value })];

    /// <summary>Ignores the settings and values of later versions.</summary>
    private static Task MergeAsync(RespServer server, string[] fields) => Task.WhenAll(fields.Chunk(3).Select(change =>
        Find(change[0])?.Prepare?.Invoke(server, change[2]) is { } apply
            ? server.Settings.MergeAsync(new SettingChange(change[0], long.Parse(change[1], CultureInfo.InvariantCulture), change[2]), apply)
            : Task.CompletedTask));

    private static Setting? Find(string name) => Array.Find(Settings, known => known.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    private static string ExplainEvents(string value) => EventClasses.Parse(value.Replace("m", "", StringComparison.Ordinal)) is null
        ? "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
        : "the event class 'm' is not supported, because Grid does not report key misses";

    private static string ExplainRange(string value, long max) => NumberText.TryParse(Encoding.UTF8.GetBytes(value), out long _)
        ? FormattableString.Invariant($"argument must be between 0 and {max} inclusive")
        : NotAnInteger;

    private static Func<Task>? PrepareEvents(RespServer server, string value) =>
        EventClasses.Parse(value) is { } classes ? () => server.Events.SetClassesAsync(classes) : null;

    private static Func<Task>? PrepareSlowLog(RespServer server, string value) => NumberText.TryParse(Encoding.UTF8.GetBytes(value), out long threshold)
        ? () => Task.FromResult(server.SlowLog.ThresholdMicroseconds = threshold)
        : null;

    private static Func<Task>? PrepareSlowLogLength(RespServer server, string value) =>
        NumberText.TryParse(Encoding.UTF8.GetBytes(value), out long length) && length is >= 0 and <= SlowLog.LengthLimit
            ? () => Task.FromResult(server.SlowLog.MaxLength = (int)length)
            : null;

    private static Func<Task>? PrepareTimeout(RespServer server, string value)
    {
        return NumberText.TryParse(Encoding.UTF8.GetBytes(value), out long seconds) && seconds is >= 0 and <= int.MaxValue ? Apply : null;

        Task Apply()
        {
            server.IdleTimeout.Set((int)seconds, server.Clients);
            return Task.CompletedTask;
        }
    }

    private static Func<Task>? PrepareEncoding(RespServer server, string value) =>
        NumberText.TryParse(Encoding.UTF8.GetBytes(value), out long _) ? static () => Task.CompletedTask : null;

    /// <summary>A Redis setting.</summary>
    /// <param name="Name">Its name.</param>
    /// <param name="Read">Returns its value.</param>
    /// <param name="Prepare">Returns the change to a value, or null if the value is invalid. Null for a read-only setting.</param>
    private sealed record Setting(string Name, Func<RespSession, object> Read, Func<RespServer, string, Func<Task>?>? Prepare = null)
    {
        /// <summary>The name of its changes, which differs for an alias.</summary>
        public string StoredAs { get; init; } = Name;

        /// <summary>Returns the reason why a value is invalid, in the words of Redis.</summary>
        public Func<string, string> Explain { get; init; } = static _ => NotAnInteger;
    }
}
