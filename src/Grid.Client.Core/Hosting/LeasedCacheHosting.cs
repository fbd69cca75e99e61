using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Grid.Client.Near;
using Grid.Client.Pipelines;
using Grid.Client.Telemetry;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Client.Hosting;

/// <summary>Connects a client's <see cref="LeasedCache"/> to the log and the lifetimes of its host and its process.</summary>
internal static partial class LeasedCacheHosting
{
    /// <summary>The caches of this process. The table keeps none of them alive.</summary>
    private static readonly ConditionalWeakTable<LeasedCache, object?> Caches = CloseAtExit([]);

    public static LeasedCache Create(OperationDispatcher dispatcher, NearCache near, IServiceProvider services)
    {
        ILogger? logger = services.GetService<ILogger<IGrid>>();
        LeasedCache cache = new(dispatcher, near.Store, near.Clock)
        {
            Meter = ReadMeter.Of(services.GetService<IMeterFactory>()?.Create(GridTelemetry.MeterName)),
            OnDenied = logger is null ? null : keyspace => LogDenied(logger, keyspace),
            OnBarStarted = logger is null ? null : duration => LogBarred(logger, (int)Math.Ceiling(duration.TotalSeconds)),
        };

        // The connections close before the client is disposed, so the leases are returned when the host begins to stop.
        services.GetService<IHostApplicationLifetime>()?.ApplicationStopping.Register(() => _ = cache.CloseAsync());
        Caches.Add(cache, null);
        return cache;
    }

    /// <summary>Warns about keyspaces for which a host without a silo sets <c>LeasedCache</c>, which only silos read.</summary>
    public static void WarnOfIgnoredSettings(IConfiguration? configuration, ILogger logger)
    {
        foreach (IConfigurationSection keyspace in configuration?.GetSection("Grid:Keyspaces").GetChildren() ?? [])
        {
            if (keyspace[nameof(KeyspaceSettings.LeasedCache)] is not null)
                LogIgnored(logger, keyspace.Key);
        }
    }

    /// <summary>A tool often returns from <c>Main</c> without stopping its host. Its connections still work during this event.</summary>
    private static ConditionalWeakTable<LeasedCache, object?> CloseAtExit(ConditionalWeakTable<LeasedCache, object?> caches)
    {
        AppDomain.CurrentDomain.ProcessExit += (_, _) => Task.WaitAll([.. caches.Select(static cache => cache.Key.CloseAsync())]);
        return caches;
    }

    [LoggerMessage(EventId = 1293, Level = LogLevel.Warning, Message = "The setting LeasedCache of keyspace '{Keyspace}' has no effect " +
        "in a client's configuration. Set it on the silos, or use `grid keyspace set --leased-cache`.")]
    private static partial void LogIgnored(ILogger logger, string keyspace);

    [LoggerMessage(EventId = 1291, Level = LogLevel.Warning, Message = "Reads of keyspace '{Keyspace}' are not cached, because this " +
        "client's user has neither the lease nor the write permission for it. An administrator can grant one with `grid user grant --add`. " +
        "The client asks again once a minute.")]
    private static partial void LogDenied(ILogger logger, string keyspace);

    [LoggerMessage(EventId = 1292, Level = LogLevel.Warning, Message = "The leased cache is off for {Seconds} s, because a write had to " +
        "wait for this process. Check for long garbage collections, a starved thread pool and network failures.")]
    private static partial void LogBarred(ILogger logger, int seconds);
}
