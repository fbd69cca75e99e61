using Grid.Silo;
using StackExchange.Redis;

namespace Grid.Server.Stores;

/// <summary>Reports Redis settings that weaken the durability of the metadata.</summary>
internal sealed class RedisWarnings(string connection) : IRecordStorageWarnings
{
    public async ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellation)
    {
        await using ConnectionMultiplexer redis = await RedisStore.ConnectAsync(connection, cancellation);
        return await CheckAsync(redis, cancellation);
    }

    /// <summary>
    /// Checks every writable server. If a server hides its settings, that is a warning and not a failure, because Grid works without them.
    /// </summary>
    public static async Task<IReadOnlyList<string>> CheckAsync(ConnectionMultiplexer redis, CancellationToken cancellation)
    {
        List<string> warnings = [];
        foreach (IServer server in redis.GetServers().Where(static server => server is { IsConnected: true, IsReplica: false }))
        {
            string? eviction = null;
            try
            {
                string append = await AskAsync(server, "appendonly", cancellation);
                string sync = await AskAsync(server, "appendfsync", cancellation);
                string save = await AskAsync(server, "save", cancellation);
                warnings.AddRange(Judge(append, sync, save));
                warnings.AddRange(CheckRewrite(append, sync, await AskAsync(server, "no-appendfsync-on-rewrite", cancellation)));
                eviction = await AskAsync(server, "maxmemory-policy", cancellation);
            }
            catch (RedisServerException refused)
            {
                warnings.Add($"Redis does not expose its configuration ({refused.Message}), so it is unknown whether it can lose shard " +
                    $"records and acknowledged writes. It needs appendonly yes, appendfsync always and maxmemory-policy noeviction.");
            }

            // Managed services reject CONFIG but report these values in INFO.
            warnings.AddRange(CheckEviction(eviction ?? await InfoAsync(server, "memory", "maxmemory_policy", cancellation) ?? ""));
            if (await InfoAsync(server, "replication", "connected_slaves", cancellation) is not (null or "0"))
                warnings.Add("Redis has replicas: a failover can roll back shard records and lose acknowledged writes. Fail over manually, " +
                    "after the master has stopped and the replica has caught up.");
        }

        return [.. warnings.Distinct()];
    }

    /// <summary>Returns a field of <c>INFO</c>, or null if it is missing or the user lacks permission.</summary>
    public static async Task<string?> InfoAsync(IServer server, string section, string key, CancellationToken cancellation)
    {
        try
        {
            return (await server.InfoAsync(section).WaitAsync(cancellation)).SelectMany(static part => part).FirstOrDefault(line => line.Key == key).Value;
        }
        catch (RedisServerException)
        {
            return null;
        }
    }

    /// <summary>Returns warnings for <c>appendonly</c>, <c>appendfsync</c> and <c>save</c>.</summary>
    internal static List<string> Judge(string append, string sync, string save) => (append, sync, save) switch
    {
        ("yes", "always", _) => [],
        ("yes", _, _) => [
            $"Redis runs with appendfsync {sync}: a machine crash can roll back the last second of shard records and lose acknowledged " +
            $"writes. Set appendfsync always."],
        (_, _, "") => ["Redis keeps nothing on disk (appendonly no, save \"\"): if it stops, the cluster and all acknowledged writes are " +
            "lost. Set appendonly yes and appendfsync always."],
        _ => ["Redis runs with appendonly no: a crash rolls shard records back to the last snapshot and can lose acknowledged writes. Set " +
            "appendonly yes and appendfsync always."],
    };

    /// <summary>Returns a warning if <c>appendfsync always</c> is suspended during rewrites.</summary>
    internal static List<string> CheckRewrite(string append, string sync, string noSyncOnRewrite) => (append, sync, noSyncOnRewrite) is ("yes", "always", "yes")
        ? ["Redis runs with no-appendfsync-on-rewrite yes: appendfsync always is suspended during a rewrite, so a machine crash can roll " +
            "back shard records and lose acknowledged writes. Set no-appendfsync-on-rewrite no."]
        : [];

    /// <summary>Returns a warning if the server evicts keys when its memory is full.</summary>
    internal static List<string> CheckEviction(string policy) => policy switch
    {
        "" or "noeviction" => [],
        _ when policy.StartsWith("volatile-", StringComparison.Ordinal) =>
            [$"Redis runs with maxmemory-policy {policy}, as a cache does: it evicts keys with an expiry when its memory is full. Grid's " +
                $"records have no expiry, but permanent data does not belong on a cache server. Set maxmemory-policy noeviction."],
        _ => [$"Redis runs with maxmemory-policy {policy}: when its memory is full, it evicts shard records and membership, which loses " +
            $"the cluster and all its data. Set maxmemory-policy noeviction."],
    };

    private static async Task<string> AskAsync(IServer server, string key, CancellationToken cancellation) =>
        (await server.ConfigGetAsync(key).WaitAsync(cancellation)).FirstOrDefault(pair => pair.Key == key).Value ?? "";
}
