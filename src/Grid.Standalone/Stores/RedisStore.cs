using System.Globalization;
using System.Net;
using Grid.Server.Configuration;
using StackExchange.Redis;

namespace Grid.Server.Stores;

/// <summary>Accesses the Redis metadata store specified by <c>Clustering:ConnectionString</c>.</summary>
internal static class RedisStore
{
    /// <summary>
    /// The timeout of the first connection attempt. It is short because the library waits for every unreachable server even if another
    /// responds, as after a failover.
    /// </summary>
    private const int QuickConnectMs = 1000;

    /// <summary>Parses a connection string. Returns null if it is invalid.</summary>
    public static ConfigurationOptions? TryParse(string connection)
    {
        try
        {
            return ConfigurationOptions.Parse(connection) is { EndPoints.Count: > 0 } options ? options : null;
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Validates a connection string. Compiling a call of <see cref="TryParse"/> would load the driver in every silo.</summary>
    public static bool CanParse(string connection) => TryParse(connection) is not null;

    /// <summary>Returns the servers of a connection string, without secrets.</summary>
    public static string Servers(string connection) => string.Join(", ", ConfigurationOptions.Parse(connection).EndPoints.Select(static server => server is DnsEndPoint named ? $"{named.Host}:{named.Port}" : server.ToString()));

    /// <summary>Checks that the server is reachable and writable. Orleans would fail later, with a less clear error.</summary>
    /// <exception cref="CommandException">The server is unreachable or read-only.</exception>
    public static async Task CheckAsync(string connection, string key = ClusteringSettings.ConnectionKey)
    {
        try
        {
            await using ConnectionMultiplexer probe = await ConnectAsync(connection, CancellationToken.None);
            await probe.GetDatabase().PingAsync();
            if (Primary(probe) is null)
                throw ReadOnlyStoreError(connection, key);
        }
        catch (RedisException failure)
        {
            throw new CommandException(ExitCode.Unreachable,
                $"Redis at {Servers(connection)} ({key}) is unreachable: {Reason(failure)}. Start it, or correct the connection " +
                $"string.", failure);
        }
    }

    /// <summary>Returns the highest generation recorded in the membership table for an endpoint, or 0 if there is none.</summary>
    public static async Task<int> LastGenerationAsync(string connection, string serviceId, string clusterId, IPEndPoint silo)
    {
        try
        {
            await using ConnectionMultiplexer redis = await ConnectAsync(connection, CancellationToken.None);
            string first = SiloAddress.New(silo, 1).ToString()[..^1];
            RedisValue[] rows = await redis.GetDatabase().HashKeysAsync($"{serviceId}/members/{clusterId}");
            return rows.Select(static row => row.ToString()).Where(row => row.StartsWith(first, StringComparison.Ordinal))
                .Select(row => int.TryParse(row.AsSpan(first.Length), NumberStyles.None, CultureInfo.InvariantCulture, out int generation) ? generation : 0).DefaultIfEmpty().Max();
        }
        catch (RedisException failure)
        {
            throw new CommandException(ExitCode.Unreachable,
                $"the cluster membership cannot be read from Redis at {Servers(connection)} (Clustering:ConnectionString): " +
                $"{Reason(failure)}.", failure);
        }
    }

    /// <summary>Creates the exception for a replica server.</summary>
    private static CommandException ReadOnlyStoreError(string connection, string key) => new(
        ExitCode.Failed,
        $"Redis at {Servers(connection)} ({key}) is a read-only replica. Specify its primary, all servers (redis-a:6379,redis-b:6379), or " +
            $"the sentinels (sentinel:26379,serviceName=mymaster).");

    /// <summary>Connects with administrative commands enabled.</summary>
    /// <exception cref="RedisException">No server is reachable.</exception>
    public static async Task<ConnectionMultiplexer> ConnectAsync(string connection, CancellationToken cancellation)
    {
        ConfigurationOptions quick = Options(connection);
        int timeout = quick.ConnectTimeout;
        if (timeout > QuickConnectMs)
        {
            quick.ConnectTimeout = QuickConnectMs;
            quick.ConnectRetry = 1;
            try
            {
                ConnectionMultiplexer redis = await OpenAsync(quick, cancellation);
                if (Primary(redis) is not null)
                    return redis;
                await redis.DisposeAsync();
            }
            catch (RedisException)
            {
                // The server may just be slow. The second attempt uses the configured timeout.
            }
        }

        return await OpenAsync(Options(connection), cancellation);
    }

    /// <summary>Returns a connected, writable server, or null if there is none.</summary>
    public static IServer? Primary(ConnectionMultiplexer redis) => redis.GetServers().FirstOrDefault(static one => one is { IsConnected: true, IsReplica: false });

    /// <summary>Returns the first sentence of an error, without the library's advice.</summary>
    public static string Reason(Exception failure) => failure.Message.Split(". ")[0].TrimEnd('.');

    private static ConfigurationOptions Options(string connection)
    {
        ConfigurationOptions options = ConfigurationOptions.Parse(connection);

        // CONFIG requires admin mode.
        options.AllowAdmin = true;
        return options;
    }

    private static async Task<ConnectionMultiplexer> OpenAsync(ConfigurationOptions options, CancellationToken cancellation)
    {
        Task<ConnectionMultiplexer> opening = ConnectionMultiplexer.ConnectAsync(options);
        try
        {
            return await opening.WaitAsync(cancellation);
        }
        catch (OperationCanceledException)
        {
            // The abandoned attempt may still succeed, and must then be disposed.
            _ = opening.ContinueWith(static late => late.Result.Dispose(), CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
            throw;
        }
    }
}
