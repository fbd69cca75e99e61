using System.Globalization;

namespace Grid.Following.Psync;

/// <summary>A replica, as its primary lists it.</summary>
/// <param name="CanBePromoted">False for Grid and other tools, which announce no port.</param>
/// <param name="IsOnline">Whether it has received its snapshot.</param>
/// <param name="LagSeconds">The time since its last acknowledgement.</param>
internal readonly record struct ListedReplica(bool CanBePromoted, bool IsOnline, long LagSeconds);

/// <summary>The fields of an <c>INFO</c> reply. Immutable.</summary>
internal sealed class SourceInfo
{
    private readonly ILookup<string, string> _fields;

    public SourceInfo(string text) => _fields = text.Split('\n', StringSplitOptions.TrimEntries)
        .Select(static line => line.Split(':', 2))
        .Where(static parts => parts.Length == 2)
        .ToLookup(static parts => parts[0], static parts => parts[1], StringComparer.Ordinal);

    /// <summary>The version of Redis, or the one with which Valkey is compatible.</summary>
    public Version Version => Version.TryParse(this["redis_version"], out Version? version) ? version : new Version();

    public string Product => this["valkey_version"] is { Length: > 0 } valkey ? $"Valkey {valkey}" : $"Redis {this["redis_version"]}";

    public bool IsCluster => this["cluster_enabled"] == "1";

    public bool IsPrimary => this["role"] != "slave";

    public bool IsSentinel => this["redis_mode"] == "sentinel" || this["server_mode"] == "sentinel";

    /// <summary>Whether the server has no keys and was never promoted, as after a restart without persistence.</summary>
    public bool IsBlank => !Databases.Any() && !this["master_replid2"].AsSpan().ContainsAnyExcept('0');

    /// <summary>Whether the server has paused writes, and waits for its replicas before it exits.</summary>
    public bool IsShuttingDown => this["shutdown_in_milliseconds"].Length > 0;

    /// <summary>Whether <c>FAILOVER</c> has paused writes, and waits for a replica to catch up.</summary>
    public bool IsWaitingToFailOver => this["master_failover_state"] == "waiting-for-sync";

    /// <summary>Whether <c>min-replicas-to-write</c> is in effect.</summary>
    public bool HasWriteQuorum => this["min_slaves_good_slaves"].Length > 0;

    public IEnumerable<ListedReplica> Replicas => Numbered("slave").Select(static line => new ListedReplica(
        CanBePromoted: ParseNumber(Part(line, "port")) > 0, IsOnline: Part(line, "state") == "online", ParseNumber(Part(line, "lag"))));

    /// <summary>The names and addresses of the primaries that a Sentinel monitors.</summary>
    public IEnumerable<string> MonitoredPrimaries =>
        Numbered("master").Select(static line => $"{Part(line, "name")} at {Part(line, "address")}");

    public string ReplicationId => this["master_replid"];

    public long Offset => Number("master_repl_offset");

    /// <summary>Changes with every write of a client, and with every save, but not when a key expires or is evicted.</summary>
    public string WriteMark => $"{this["rdb_changes_since_last_save"]} {this["rdb_last_save_time"]}";

    /// <summary>The databases that have keys.</summary>
    public IEnumerable<int> Databases => _fields
        .Where(static lines => lines.Key.StartsWith("db", StringComparison.Ordinal) && lines.First().StartsWith("keys=", StringComparison.Ordinal))
        .Select(static lines => int.Parse(lines.Key.AsSpan(2), CultureInfo.InvariantCulture));

    /// <summary>The loaded modules, except for those that are part of every server: Valkey's Lua engine and Redis' vector sets.</summary>
    public IEnumerable<string> Modules =>
        _fields["module"].Select(static line => Part(line, "name")).Where(static name => name is not ("lua" or "vectorset"));

    /// <summary>The commands that have succeeded since the statistics were reset, in lowercase. A subcommand follows a bar.</summary>
    public IEnumerable<string> UsedCommands => _fields
        .Where(static lines => lines.Key.StartsWith("cmdstat_", StringComparison.Ordinal)
            && Part(lines.First(), "calls") is not "0" and var calls && calls != Part(lines.First(), "failed_calls"))
        .Select(static lines => lines.Key["cmdstat_".Length..].ToLowerInvariant());

    /// <summary>Gets a field, which is empty if the server lacks it.</summary>
    public string this[string name] => _fields[name].FirstOrDefault() ?? "";

    /// <param name="connection">The server.</param>
    /// <param name="section">The section, such as <c>default</c>. Redis 6.2 takes only one.</param>
    /// <param name="cancellation">Ends the call.</param>
    public static async Task<SourceInfo> ReadAsync(SourceConnection connection, string section, CancellationToken cancellation) =>
        new((await connection.CallAsync(["INFO", section], cancellation).ConfigureAwait(false)).Text);

    public long Number(string name) => ParseNumber(this[name]);

    /// <summary>Returns whether two addresses have led to one process.</summary>
    public bool IsSameServer(SourceInfo other) => this["run_id"].Length > 0 && this["run_id"] == other["run_id"];

    /// <summary>Returns whether the server's stream contains the stream with an ID up to an offset.</summary>
    /// <remarks>A promoted replica shares the stream of its former primary only up to the offset at which it was promoted.</remarks>
    public bool HasHistory(string id, long offset) =>
        id == ReplicationId ? offset <= Offset : id == this["master_replid2"] && offset < Number("second_repl_offset");

    private static long ParseNumber(string text) => long.TryParse(text, CultureInfo.InvariantCulture, out long number) ? number : -1;

    /// <summary>Returns the fields whose names consist of a prefix and a number.</summary>
    private IEnumerable<string> Numbered(string prefix) => _fields
        .Where(lines => lines.Key.StartsWith(prefix, StringComparison.Ordinal) && ParseNumber(lines.Key[prefix.Length..]) >= 0)
        .Select(static lines => lines.First());

    private static string Part(string line, string name) =>
        line.Split(',').Select(static part => part.Split('=', 2)).FirstOrDefault(part => part[0] == name)?[^1] ?? "";
}
