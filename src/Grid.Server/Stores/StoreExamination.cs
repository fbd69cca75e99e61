using System.Data.Common;
using System.Diagnostics;
using System.Globalization;
using Grid.Server.Configuration;
using Npgsql;
using StackExchange.Redis;

namespace Grid.Server.Stores;

/// <summary>Diagnostic information about an external metadata store.</summary>
internal sealed record StoreExamination
{
    private static readonly Version LeastRedis = new(6, 2);

    /// <summary>The product name and its servers.</summary>
    public required string Name { get; init; }

    /// <summary>The reason why the store is unreachable, or null.</summary>
    public string? Problem { get; init; }

    public Version Version { get; init; } = new();

    /// <summary>The oldest version that the vendor still supports.</summary>
    public Version Least { get; init; } = new();

    /// <summary>Whether the server is a read-only replica.</summary>
    public bool IsReplica { get; init; }

    /// <summary>
    /// The milliseconds by which the store's clock is ahead of this machine's, accurate to <see cref="ClockUncertaintyMs"/>.
    /// </summary>
    public double ClockAheadMs { get; init; }

    public double ClockUncertaintyMs { get; init; }

    /// <summary>Warnings about settings that weaken durability.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>Examines the configured store. Returns null if the provider has no external store.</summary>
    public static async Task<StoreExamination?> AskAsync(ClusteringSettings clustering, CancellationToken cancellation)
    {
        if (clustering.Provider is not (ClusteringProvider.Redis or ClusteringProvider.PostgreSql))
            return null;
        string name = clustering.Provider == ClusteringProvider.Redis ? $"Redis at {RedisStore.Servers(clustering.ConnectionString)}" : $"PostgreSQL at {PostgreSqlStore.Server(clustering.ConnectionString)}";
        try
        {
            return clustering.Provider == ClusteringProvider.Redis ? await AskRedisAsync(name, clustering.ConnectionString, cancellation) : await AskPostgreSqlAsync(name, clustering.ConnectionString, cancellation);
        }
        catch (Exception failure) when (failure is RedisException or DbException or TimeoutException)
        {
            return new StoreExamination { Name = name, Problem = RedisStore.Reason(failure) };
        }
    }

    /// <summary>Examines Redis. Values that the user lacks permission to read are skipped without a finding.</summary>
    private static async Task<StoreExamination> AskRedisAsync(string name, string connection, CancellationToken cancellation)
    {
        await using ConnectionMultiplexer redis = await RedisStore.ConnectAsync(connection, cancellation);
        await redis.GetDatabase().PingAsync().WaitAsync(cancellation);
        IServer? primary = RedisStore.Primary(redis);
        IServer server = primary ?? redis.GetServers().First(static one => one.IsConnected);
        (double ahead, double uncertainty) = (0, 0);
        try
        {
            (ahead, uncertainty) = await CompareAsync(async () => new DateTimeOffset(await server.TimeAsync().WaitAsync(cancellation), TimeSpan.Zero));
        }
        catch (RedisServerException)
        {
            // The user lacks permission for TIME.
        }

        return new StoreExamination
        {
            Name = name,
            Version = Version.TryParse(await RedisWarnings.InfoAsync(server, "server", "redis_version", cancellation), out Version? version) ? version : LeastRedis,
            Least = LeastRedis,
            IsReplica = primary is null,
            ClockAheadMs = ahead,
            ClockUncertaintyMs = uncertainty,
            Warnings = await RedisWarnings.CheckAsync(redis, cancellation),
        };
    }

    private static async Task<StoreExamination> AskPostgreSqlAsync(string name, string connection, CancellationToken cancellation)
    {
        await using NpgsqlConnection open = new(PostgreSqlStore.Connection(connection));
        await open.OpenAsync(cancellation);
        (double ahead, double uncertainty) = await CompareAsync(async () =>
        {
            await using NpgsqlCommand clock = new("SELECT extract(epoch FROM clock_timestamp())::double precision", open);
            return DateTimeOffset.UnixEpoch.AddSeconds(Convert.ToDouble(await clock.ExecuteScalarAsync(cancellation), CultureInfo.InvariantCulture));
        });
        await using NpgsqlCommand standby = new("SELECT pg_is_in_recovery()", open);
        return new StoreExamination
        {
            Name = name,
            Version = open.PostgreSqlVersion,
            Least = new Version(14, 0),
            IsReplica = await standby.ExecuteScalarAsync(cancellation) is true,
            ClockAheadMs = ahead,
            ClockUncertaintyMs = uncertainty,
            Warnings = await new PostgreSqlWarnings(connection).CheckAsync(cancellation),
        };
    }

    /// <summary>Estimates clock skew from the fastest of three round trips, assuming symmetric latency.</summary>
    private static async Task<(double AheadMs, double UncertaintyMs)> CompareAsync(Func<Task<DateTimeOffset>> ask)
    {
        (double Ahead, double Half) best = (0, double.MaxValue);
        for (int i = 0; i < 3; i++)
        {
            long began = Stopwatch.GetTimestamp();
            DateTimeOffset before = DateTimeOffset.UtcNow;
            DateTimeOffset there = await ask();
            double half = Stopwatch.GetElapsedTime(began).TotalMilliseconds / 2;
            if (half < best.Half)
                best = ((there - before).TotalMilliseconds - half, half);
        }

        return best;
    }
}
