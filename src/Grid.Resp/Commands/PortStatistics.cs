using System.Globalization;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text;
using Grid.Client.Topics;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The numbers of INFO that add up over the silos. Their names are those of INFO, apart from the ones declared here.</summary>
internal sealed class PortStatistics
{
    /// <summary>The reply has the name and the value of each number.</summary>
    public const string ReadRequest = "STATS";
    public const string ResetRequest = "RESETSTAT";

    public const string CallsPrefix = "calls_";
    public const string MicrosecondsPrefix = "usec_";
    public const string RejectionsPrefix = "rejections_";
    public const string FailuresPrefix = "failures_";
    public const string ErrorsPrefix = "errorstat_";
    public const string Silos = "grid_silos";
    public const string SilosWithoutLimit = "unlimited";
    public const string Keys = "keys";
    public const string InputRate = "input_bytes_per_second";
    public const string OutputRate = "output_bytes_per_second";

    private const string EmptyPrefix = "empty_";

    /// <summary>Clients send INFO when they connect, so a failed silo must not delay it for long.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(500);

    private readonly Dictionary<string, long> _sums = new(StringComparer.Ordinal);
    private int _clusterSilos;

    public long this[string name] => _sums.GetValueOrDefault(name);

    /// <summary>The number of silos that didn't respond, and are missing from the sums.</summary>
    public int SilentSilos { get; private set; }

    /// <summary>Adds up this silo's numbers and, optionally, those of the others.</summary>
    public static async Task<PortStatistics> CollectAsync(RespServer server, bool includesOthers)
    {
        PortStatistics statistics = new();
        Task<(string Silo, byte[]? Reply)[]> asking = includesOthers
            ? server.Cluster.AskOthersAsync(RespRequest.Build(static command => command.Add(ReadRequest)).Encoded, Timeout)
            : Task.FromResult<(string, byte[]?)[]>([]);
        SiloUsage usage = server.Cluster.GetUsage();
        statistics._clusterSilos = usage.ClusterSilos;
        foreach ((string name, long value) in Read(server, usage))
            statistics.Add(name, value);
        foreach ((_, byte[]? reply) in await asking.ConfigureAwait(false))
        {
            if (reply is null || RespErrors.ErrorOf(reply) is not null)
            {
                statistics.SilentSilos++;
                continue;
            }

            RespReader reader = new(reply);
            for (long left = reader.Read().Elements / 2; left > 0; left--)
                statistics.Add(Encoding.UTF8.GetString(reader.Read().Text), long.Parse(reader.Read().Text, CultureInfo.InvariantCulture));
        }

        return statistics;
    }

    public static void ServeRead(RespServer server, RespWriter reply)
    {
        List<(string Name, long Value)> numbers = Read(server, server.Cluster.GetUsage());
        reply.Array(2 * numbers.Count);
        foreach ((string name, long value) in numbers)
        {
            reply.Bulk(name);
            reply.Bulk(value);
        }
    }

    public static void ServeReset(RespServer server, RespWriter reply)
    {
        server.Counters.Reset();
        server.UsageAtReset = server.Cluster.GetUsage();
        reply.Ok();
    }

    /// <summary>Returns whether every silo of the cluster has reported that it has no entry of a database's keyspace.</summary>
    public bool IsEmpty(string keyspace) => _clusterSilos > 0 && this[EmptyPrefix + keyspace] == _clusterSilos;

    /// <summary>Returns the numbers whose names have a prefix, without it and in order.</summary>
    public IEnumerable<(string Name, long Value)> WithPrefix(string prefix) => _sums
        .Where(sum => sum.Key.StartsWith(prefix, StringComparison.Ordinal))
        .OrderBy(static sum => sum.Key, StringComparer.Ordinal)
        .Select(sum => (sum.Key[prefix.Length..], sum.Value));

    private static List<(string Name, long Value)> Read(RespServer server, SiloUsage usage)
    {
        ClientState[] clients = [.. server.Clients.All.Select(static client => client.State)];
        PortCounters counters = server.Counters;
        SiloUsage reset = server.UsageAtReset;
        Environment.ProcessCpuUsage cpu = Environment.CpuUsage;
        CommandCounts[] commands = [.. counters.Commands];
        long calls = commands.Sum(static command => command.Calls);
        PortTraffic totals = new(calls, counters[PortCounter.InputBytes], counters[PortCounter.OutputBytes]);
        PortTraffic rates = server.Samples.RatesOf(totals);
        TopicFilter[] filters = server.Topics.GetLocalFilters();
        return
        [
            (Silos, 1),
            (Keys, usage.Keys),
            (InputRate, rates.InputBytes),
            (OutputRate, rates.OutputBytes),
            ("instantaneous_ops_per_sec", rates.Commands),
            ("pubsub_channels", filters.Count(static filter => filter is { IsPattern: false, IsSharded: false })),
            ("pubsub_patterns", filters.Count(static filter => filter.IsPattern)),
            ("pubsubshard_channels", filters.Count(static filter => filter.IsSharded)),
            ("used_memory_peak", server.Samples.PeakOf(usage.UsedBytes)),
            ("mem_clients_normal", server.Buffers.Bytes),
            ("connected_clients", clients.Length),
            ("maxclients", server.Options.MaxRespConnections),
            ("blocked_clients", clients.Count(static client => client.Blocked is { IsWaiting: true })),
            ("total_blocking_keys", CountAwaitedKeys(clients, static _ => true)),
            ("total_blocking_keys_on_nokey", CountAwaitedKeys(clients, static blocked => blocked.EndsOnDelete)),
            ("pubsub_clients", clients.Count(static client => client.IsSubscribed)),
            ("tracking_clients", clients.Count(static client => client.Tracker is not null)),
            ("watching_clients", clients.Count(static client => client.Watched is not null)),
            ("total_watched_keys", clients.Sum(static client => client.Watched?.Versions.Count ?? 0)),
            ("used_memory", usage.UsedBytes),
            ("used_memory_dataset", usage.DataBytes),
            ("used_memory_rss", Environment.WorkingSet),
            ("total_system_memory", GC.GetGCMemoryInfo().TotalAvailableMemoryBytes),
            ("maxmemory", usage.LimitBytes),
            ("number_of_cached_scripts", server.Scripts.Count),
            (SilosWithoutLimit, usage.LimitBytes > 0 ? 0 : 1),
            ("total_connections_received", counters[PortCounter.Connections]),
            ("total_commands_processed", calls),
            ("total_net_input_bytes", counters[PortCounter.InputBytes]),
            ("total_net_output_bytes", counters[PortCounter.OutputBytes]),
            ("rejected_connections", counters[PortCounter.RejectedConnections]),
            ("total_error_replies", counters.ErrorCount),
            ("expired_keys", Math.Max(usage.Expired - reset.Expired, 0)),
            ("evicted_keys", Math.Max(usage.Evicted - reset.Evicted, 0)),
            ("keyspace_hits", Math.Max(usage.Hits - reset.Hits, 0)),
            ("keyspace_misses", Math.Max(usage.Misses - reset.Misses, 0)),
            ("used_cpu_sys", (long)cpu.PrivilegedTime.TotalMicroseconds),
            ("used_cpu_user", (long)cpu.UserTime.TotalMicroseconds),
            .. commands.Select(static row => (CallsPrefix + row.Command.FullName, row.Calls)),
            .. commands.Select(static row => (MicrosecondsPrefix + row.Command.FullName, (long)row.Time.TotalMicroseconds)),
            .. commands.Select(static row => (RejectionsPrefix + row.Command.FullName, row.Rejections)),
            .. commands.Select(static row => (FailuresPrefix + row.Command.FullName, row.Failures)),
            .. counters.Errors.Select(static error => (ErrorsPrefix + error.Key, error.Value)),
            .. (usage.EmptyDatabases ?? []).Select(static keyspace => (EmptyPrefix + keyspace, 1L)),
        ];
    }

    private static int CountAwaitedKeys(ClientState[] clients, Func<BlockedCommand, bool> counts) => clients
        .SelectMany(client => client.Blocked is { IsWaiting: true } blocked && counts(blocked) ? blocked.Keys : [],
            static (client, key) => (client.Keyspace, XxHash3.HashToUInt64(key)))
        .Distinct().Count();

    private void Add(string name, long value) => CollectionsMarshal.GetValueRefOrAddDefault(_sums, name, out _) += value;
}
