using System.Globalization;
using System.Net;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>INFO, with the fields that clients and tools read. The keyspace section is about the cluster, and the rest about this silo.</summary>
internal static class InfoCommand
{
    private static readonly string Version =
        typeof(InfoCommand).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "unknown";

    /// <summary>Clients send INFO when they connect, so a shard without a primary must not delay it for long.</summary>
    private static readonly CallOptions Counting = new() { Timeout = TimeSpan.FromSeconds(1) };

    private static readonly (string Name, Func<RespSession, (string, object)[]> Fields)[] Sections =
    [
        ("Server", Server),
        ("Clients", Clients),
        ("Memory", Memory),
        ("Persistence", static _ => [("loading", 0)]),
        ("Stats", static session =>
            [("total_connections_received", session.Server.Clients.Accepted), ("total_commands_processed", session.Server.Clients.Commands)]),
        ("Replication", static _ => [("role", "master"), ("connected_slaves", 0)]),
        ("Cluster", static _ => [("cluster_enabled", 0)]),
    ];

    public static RespCommand Command => new("INFO", -1) { AsyncHandler = RunAsync };

    private static async Task RunAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        HashSet<string> wanted = new(
            Enumerable.Range(1, request.Arguments.Count - 1).Select(index => CommandException.Quote(request.Arguments[index])),
            StringComparer.OrdinalIgnoreCase);
        bool wantsAll = wanted.Count == 0 || wanted.Overlaps(["default", "all", "everything"]);
        StringBuilder text = new();
        foreach ((string name, Func<RespSession, (string, object)[]> fields) in Sections.Where(section => wantsAll || wanted.Contains(section.Name)))
            Append(text, name, fields(session));
        if (wantsAll || wanted.Contains("Keyspace"))
            Append(text, "Keyspace", await KeyspacesAsync(session).ConfigureAwait(false));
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
            ("redis_mode", "standalone"),
            ("os", RuntimeInformation.OSDescription),
            ("arch_bits", IntPtr.Size * 8),
            ("process_id", Environment.ProcessId),
            ("run_id", session.Server.RunId),
            ("tcp_port", (session.Peer.LocalEndPoint as IPEndPoint)?.Port ?? 0),
            ("uptime_in_seconds", (long)uptime.TotalSeconds),
            ("uptime_in_days", uptime.Days),
        ];
    }

    private static (string, object)[] Clients(RespSession session)
    {
        ClientState[] clients = [.. session.Server.Clients.All.Select(static client => client.State)];
        return
        [
            ("connected_clients", clients.Length),
            ("maxclients", session.Server.Options.MaxRespConnections),
            ("blocked_clients", clients.Count(static client => client.Blocked is { IsWaiting: true })),
            ("pubsub_clients", clients.Count(static client => client.IsSubscribed)),
            ("watching_clients", clients.Count(static client => client.Watched is not null)),
        ];
    }

    private static (string, object)[] Memory(RespSession session)
    {
        long used = GC.GetTotalMemory(forceFullCollection: false);
        return
        [
            ("used_memory", used),
            ("used_memory_human", string.Create(CultureInfo.InvariantCulture, $"{used / (double)(1 << 20):0.00}M")),
            ("used_memory_rss", Environment.WorkingSet),
            ("maxmemory", session.Server.Options.MemoryBytesMax),
            ("maxmemory_policy", ConfigCommands.EvictionPolicy(session)),
        ];
    }

    private static async Task<(string, object)[]> KeyspacesAsync(RespSession session)
    {
        KeyspaceCounts[] counts = await Task.WhenAll(session.Server.Databases.Select(keyspace => CountAsync(session, keyspace))).ConfigureAwait(false);
        return [.. counts.Index().Where(static database => database.Item.Entries > 0).Select(static database =>
            (FormattableString.Invariant($"db{database.Index}"),
            (object)FormattableString.Invariant($"keys={database.Item.Entries},expires={database.Item.WithExpiry},avg_ttl=0")))];
    }

    /// <returns>No entries if the user has no permission on the keyspace or a shard is unavailable, which omits the database.</returns>
    private static async Task<KeyspaceCounts> CountAsync(RespSession session, string keyspace)
    {
        if (session.Server.Missing(session.State, GridPermissions.View, keyspace) != GridPermissions.None)
            return default;
        try
        {
            return await session.Server.Data.GetKeyspace(keyspace).GetStatisticsAsync(Counting).ConfigureAwait(false);
        }
        catch (GridException)
        {
            return default;
        }
    }
}
