using System.Globalization;
using System.Net;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Text;
using Grid.Client;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Hosting;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;
using static System.FormattableString;

namespace Grid.Resp.Commands;

/// <summary>INFO, with the fields that clients and tools read. See also <see cref="FixedFields"/>.</summary>
/// <remarks>Statistics are sums over all silos, except on the cluster port, whose clients add up the nodes themselves.</remarks>
internal static class InfoCommand
{
    private static readonly string Version =
        typeof(InfoCommand).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "unknown";

    /// <summary>Clients send INFO when they connect, so a shard without a primary must not delay it for long.</summary>
    private static readonly CallOptions Counting = new() { Timeout = TimeSpan.FromSeconds(1) };

    private static readonly Section[] Sections =
    [
        new("Server", static (session, _) => Server(session)) { IsOnSentinel = true },
        new("Clients", static (_, sums) => Clients(sums)) { NeedsSums = true, IsOnSentinel = true },
        new("Memory", Memory) { NeedsSums = true },
        new("Persistence", static (session, _) => Persistence(session.Server)),
        new("Stats", Stats) { NeedsSums = true, IsOnSentinel = true },
        new("Replication", static (session, _) => Replication(session)),
        new("CPU", static (_, sums) => [Seconds(sums, "used_cpu_sys"), Seconds(sums, "used_cpu_user"), .. FixedFields.Cpu])
        {
            NeedsSums = true,
            IsOnSentinel = true,
        },
        new("Modules", static (_, _) => []),
        new("Commandstats", static (_, sums) => Commands(sums)) { NeedsSums = true, IsDefault = false },
        new("Errorstats", static (_, sums) => [.. sums.WithPrefix(PortStatistics.ErrorsPrefix)
            .Select(static error => (PortStatistics.ErrorsPrefix + error.Name, (object)Invariant($"count={error.Value}")))])
        { NeedsSums = true },
        new("Cluster", static (session, _) => [("cluster_enabled", session.State.Role == PortRole.Cluster ? 1 : 0)]),
    ];

    public static RespCommand[] All =>
    [
        new("INFO", -1) { AsyncHandler = RunAsync },
        new("MEMORY STATS", 2) { AsyncHandler = MeasureAsync },
    ];

    /// <summary>Replies with the memory figures of INFO, under the names that MEMORY STATS has for them.</summary>
    private static async Task MeasureAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        PortStatistics sums = await CollectAsync(session).ConfigureAwait(false);
        long total = sums["used_memory"];
        long data = sums["used_memory_dataset"];
        long resident = sums["used_memory_rss"];
        (string Name, long Value)[] counts =
        [
            ("peak.allocated", sums["used_memory_peak"]),
            ("total.allocated", total),
            ("clients.normal", sums["mem_clients_normal"]),
            ("overhead.total", Math.Max(total - data, 0)),
            ("keys.count", sums[PortStatistics.Keys]),
            ("keys.bytes-per-key", (long)Ratio(total, sums[PortStatistics.Keys])),
            ("dataset.bytes", data),
            ("fragmentation.bytes", resident - total),
            .. FixedFields.MemoryCounts.Select(static name => (name, 0L)),
        ];
        (string Name, double Value)[] ratios =
        [
            ("dataset.percentage", 100 * Ratio(data, total)),
            ("peak.percentage", 100 * Ratio(total, sums["used_memory_peak"])),
            ("fragmentation", Ratio(resident, total)),
            .. FixedFields.MemoryRatios.Select(static name => (name, 1.0)),
        ];
        reply.Map(counts.Length + ratios.Length);
        Array.ForEach(counts, count => reply.Field(count.Name).Integer(count.Value));
        Array.ForEach(ratios, ratio => reply.Field(ratio.Name).Double(ratio.Value));
    }

    private static double Ratio(long part, long whole) => whole == 0 ? 0 : part / (double)whole;

    private static Task<PortStatistics> CollectAsync(RespSession session) =>
        PortStatistics.CollectAsync(session.Server, includesOthers: session.State.Role == PortRole.Standalone);

    private static async Task RunAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        HashSet<string> wanted = new(
            Enumerable.Range(1, request.Arguments.Count - 1).Select(index => CommandException.Quote(request.Arguments[index])),
            StringComparer.OrdinalIgnoreCase);
        bool wantsAll = wanted.Overlaps(["all", "everything"]);
        bool wantsDefault = wantsAll || wanted.Count == 0 || wanted.Contains("default");
        PortRole role = session.State.Role;
        Section[] sections = Array.FindAll(Sections, section => (section.IsOnSentinel || role != PortRole.Sentinel)
            && (wantsAll || (wantsDefault && section.IsDefault) || wanted.Contains(section.Name)));
        PortStatistics sums = Array.Exists(sections, static section => section.NeedsSums)
            ? await CollectAsync(session).ConfigureAwait(false)
            : new PortStatistics();
        StringBuilder text = new();
        foreach (Section section in sections)
            Append(text, section.Name, section.Fields(session, sums));
        if (role == PortRole.Sentinel && (wantsDefault || wanted.Contains("Sentinel")))
            Append(text, "Sentinel", SentinelCommands.Summarize(session.Server));
        if (role != PortRole.Sentinel && (wantsDefault || wanted.Contains("Keyspace")))
            Append(text, "Keyspace", session.ReportsKeys() ? await KeyspacesAsync(session, sums).ConfigureAwait(false) : []);
        reply.Verbatim(text.ToString());
    }

    private static void Append(StringBuilder text, string section, (string Name, object Value)[] fields)
    {
        text.Append(text.Length > 0 ? "\r\n# " : "# ").Append(section).Append("\r\n");
        foreach ((string name, object value) in fields)
            text.Append(CultureInfo.InvariantCulture, $"{name}:{value}\r\n");
    }

    private static (string, object)[] Server(RespSession session)
    {
        TimeSpan uptime = session.Server.Time.GetElapsedTime(session.Server.StartedAt);
        return
        [
            ("redis_version", RespServer.RedisVersion),
            ("server_name", "grid"),
            ("grid_version", Version),
            ("redis_mode", session.State.Role.ToMode()),
            ("os", RuntimeInformation.OSDescription),
            ("arch_bits", IntPtr.Size * 8),
            ("process_id", Environment.ProcessId),
            ("run_id", session.Server.Cluster.Topology.Local.Id),
            ("tcp_port", (session.Peer.LocalEndPoint as IPEndPoint)?.Port ?? 0),
            ("server_time_usec", (long)(session.Server.Time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalMicroseconds),
            ("uptime_in_seconds", (long)uptime.TotalSeconds),
            ("uptime_in_days", uptime.Days),
            .. FixedFields.Server,
        ];
    }

    private static (string, object)[] Clients(PortStatistics sums) =>
    [
        .. Pick(sums, "connected_clients", "maxclients", "blocked_clients", "tracking_clients", "pubsub_clients", "watching_clients",
            "total_watched_keys", "total_blocking_keys", "total_blocking_keys_on_nokey"),
        .. FixedFields.Clients,
    ];

    /// <summary>A Redis server that has never saved a file reports its start as the last save.</summary>
    private static (string, object)[] Persistence(RespServer server) =>
    [
        .. FixedFields.Persistence,
        ("rdb_last_save_time", (server.Time.GetUtcNow() - server.Time.GetElapsedTime(server.StartedAt)).ToUnixTimeSeconds()),
        ("aof_enabled", server.Options.DataDirectory.Length > 0 ? 1 : 0),
    ];

    private static (string, object)[] Replication(RespSession session)
    {
        RespNode? primary = session.ReportedPrimary();
        (string, object)[] role = primary is null
            ? [("role", "master")]
            : [("role", "slave"), ("master_host", primary.Host), ("master_port", primary.Port), .. FixedFields.Replica];
        return [.. role, ("master_replid", (primary ?? session.Server.Cluster.Topology.Local).Id), .. FixedFields.Replication];
    }

    private static (string, object)[] Pick(PortStatistics sums, params string[] names) => [.. names.Select(name => (name, (object)sums[name]))];

    private static (string, object) Seconds(PortStatistics sums, string name) => (name, Invariant($"{sums[name] / 1e6:F6}"));

    private static (string, object)[] Memory(RespSession session, PortStatistics sums) =>
    [
        .. Size("used_memory", sums["used_memory"]),
        .. Size("used_memory_rss", sums["used_memory_rss"]),
        .. Size("used_memory_peak", sums["used_memory_peak"]),
        ("used_memory_peak_perc", Invariant($"{100 * Ratio(sums["used_memory"], sums["used_memory_peak"]):F2}%")),
        ("used_memory_overhead", Math.Max(sums["used_memory"] - sums["used_memory_dataset"], 0)),
        ("used_memory_dataset", sums["used_memory_dataset"]),
        ("used_memory_dataset_perc", Invariant($"{100 * Ratio(sums["used_memory_dataset"], sums["used_memory"]):F2}%")),
        ("number_of_cached_scripts", sums["number_of_cached_scripts"]),
        .. Size("total_system_memory", sums["total_system_memory"]),
        .. Size("maxmemory", sums[PortStatistics.SilosWithoutLimit] > 0 ? 0 : sums["maxmemory"]),
        ("maxmemory_policy", ConfigCommands.EvictionPolicy(session)),
        ("mem_fragmentation_ratio", Invariant($"{Ratio(sums["used_memory_rss"], sums["used_memory"]):F2}")),
        ("mem_fragmentation_bytes", sums["used_memory_rss"] - sums["used_memory"]),
        ("mem_clients_normal", sums["mem_clients_normal"]),
        .. FixedFields.Memory,
    ];

    private static (string, object)[] Size(string name, long bytes) => [(name, bytes), ($"{name}_human", Invariant($"{bytes / (double)(1 << 20):F2}M"))];

    private static (string, object)[] Stats(RespSession session, PortStatistics sums) =>
    [
        .. Pick(sums, "total_connections_received", "total_commands_processed", "total_net_input_bytes", "total_net_output_bytes",
            "rejected_connections", "expired_keys", "evicted_keys", "keyspace_hits", "keyspace_misses", "total_error_replies", PortStatistics.Silos),
        ("grid_silos_silent", sums.SilentSilos),
        .. Pick(sums, "pubsub_channels", "pubsub_patterns", "pubsubshard_channels", "instantaneous_ops_per_sec"),
        ("instantaneous_input_kbps", Invariant($"{sums[PortStatistics.InputRate] / 1024.0:F2}")),
        ("instantaneous_output_kbps", Invariant($"{sums[PortStatistics.OutputRate] / 1024.0:F2}")),
        .. FixedFields.Stats,
    ];

    private static (string, object)[] Commands(PortStatistics sums) => [.. sums.WithPrefix(PortStatistics.CallsPrefix).Select(calls =>
    {
        long time = sums[PortStatistics.MicrosecondsPrefix + calls.Name];
        (long rejected, long failed) = (sums[PortStatistics.RejectionsPrefix + calls.Name], sums[PortStatistics.FailuresPrefix + calls.Name]);
        double average = time / (double)Math.Max(calls.Value, 1);
        return ($"cmdstat_{calls.Name}",
            (object)Invariant($"calls={calls.Value},usec={time},usec_per_call={average:F2},rejected_calls={rejected},failed_calls={failed}"));
    })];

    private static async Task<(string, object)[]> KeyspacesAsync(RespSession session, PortStatistics sums)
    {
        KeyspaceCounts[] counts = await Task.WhenAll(session.State.Databases.Select(keyspace => CountAsync(session, keyspace, sums)))
            .ConfigureAwait(false);
        return [.. counts.Index().Where(static database => database.Item.Entries > 0).Select(static database =>
            (Invariant($"db{database.Index}"),
            (object)Invariant($"keys={database.Item.Entries},expires={database.Item.WithExpiry},avg_ttl=0")))];
    }

    /// <returns>No entries if the user has no permission on the keyspace or a shard is unavailable, which omits the database.</returns>
    private static async Task<KeyspaceCounts> CountAsync(RespSession session, string keyspace, PortStatistics sums)
    {
        // Most databases are empty, and each count takes a request to every silo.
        if (sums.IsEmpty(keyspace) || session.Server.Missing(session.State, GridPermissions.View, keyspace) != GridPermissions.None)
            return default;
        try
        {
            return await DirectCount.ReadAsync(session.Server.Data.GetKeyspace(keyspace), Counting).ConfigureAwait(false);
        }
        catch (GridException)
        {
            return default;
        }
    }

    private sealed record Section(string Name, Func<RespSession, PortStatistics, (string, object)[]> Fields)
    {
        public bool NeedsSums { get; init; }

        public bool IsDefault { get; init; } = true;

        public bool IsOnSentinel { get; init; }
    }
}
