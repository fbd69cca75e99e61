using System.Globalization;

namespace Grid.Silo.Psync;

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

    public string ReplicationId => this["master_replid"];

    public long Offset => Number("master_repl_offset");

    /// <summary>Changes with every write of a client, and with every save, but not when a key expires or is evicted.</summary>
    public string WriteMark => $"{this["rdb_changes_since_last_save"]} {this["rdb_last_save_time"]}";

    /// <summary>The databases that have keys.</summary>
    public IEnumerable<int> Databases => _fields
        .Where(static lines => lines.Key.StartsWith("db", StringComparison.Ordinal) && lines.First().StartsWith("keys=", StringComparison.Ordinal))
        .Select(static lines => int.Parse(lines.Key.AsSpan(2), CultureInfo.InvariantCulture));

    /// <summary>The loaded modules, except for Valkey's scripting engine.</summary>
    public IEnumerable<string> Modules => _fields["module"].Select(static line => Part(line, "name")).Where(static name => name != "lua");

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

    public long Number(string name) => long.TryParse(this[name], CultureInfo.InvariantCulture, out long number) ? number : -1;

    /// <summary>Returns whether the server's stream contains the stream with an ID up to an offset.</summary>
    /// <remarks>A promoted replica shares the stream of its former primary only up to the offset at which it was promoted.</remarks>
    public bool HasHistory(string id, long offset) =>
        id == ReplicationId ? offset <= Offset : id == this["master_replid2"] && offset < Number("second_repl_offset");

    private static string Part(string line, string name) =>
        line.Split(',').Select(static part => part.Split('=', 2)).FirstOrDefault(part => part[0] == name)?[^1] ?? "";
}
