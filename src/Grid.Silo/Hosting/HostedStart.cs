using System.Diagnostics;
using System.Net;
using Grid.Client;
using Grid.Silo.Keyspaces;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>
/// Runs around the startup of an embedded silo. It reports problems early that would otherwise fail late or obscurely, and completes when
/// Grid is ready for the application's first call.
/// </summary>
internal sealed partial class HostedStart(
    HostSettings settings,
    SiloSetup setup,
    SetupWarnings warnings,
    IOptions<EndpointOptions> endpoints,
    IOptions<ClusterOptions> cluster,
    IOptions<SiloOptions> name,
    IOptions<DevelopmentClusterMembershipOptions> development,
    IOptions<GridSecurityOptions> security,
    IOptions<GridOptions> options,
    ClusterBootstrap bootstrap,
    SupersededSilo superseded,
    IGrid grid,
    KeyspaceSharding sharding,
    ILogger<HostedStart> logger) : IHostedLifecycleService
{
    private static readonly TimeSpan RejectionLogPeriod = TimeSpan.FromSeconds(3);

    /// <exception cref="GridException">A port is in use, or the first silo is unreachable.</exception>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        foreach (string warning in settings.Warnings.Concat(warnings.BeforeJoining()))
            LogWarning(warning);
        EndpointOptions own = endpoints.Value;
        if (security.Value.Exposure("Silo:Address", own.AdvertisedIPAddress) is { } exposure)
            LogWarning(exposure);
        if (options.Value.RespEndpoint is { } resp && security.Value.Exposure("Grid:RespAddress", resp.Address) is { } respExposure)
            LogWarning(respExposure);

        // The silo may have a transport without sockets, as in a test cluster.
        if (setup.IsManual)
            return;
        CheckPort(nameof(SiloSection.SiloPort), own.SiloListeningEndpoint ?? new IPEndPoint(own.AdvertisedIPAddress, own.SiloPort));
        if (own.GatewayPort != 0)
            CheckPort(nameof(SiloSection.GatewayPort), own.GatewayListeningEndpoint ?? new IPEndPoint(own.AdvertisedIPAddress, own.GatewayPort));
        if (development.Value.PrimarySiloEndpoint is { } first && !first.Equals(new IPEndPoint(own.AdvertisedIPAddress, own.SiloPort)))
            await WaitForFirstSiloAsync(first, cancellationToken);
    }

    /// <summary>
    /// Runs after the silo has joined. Startup continues if Grid is not ready in time, because calls wait on their own and other silos may
    /// start later.
    /// </summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (settings.StartWait > TimeSpan.Zero)
            await WaitUntilServedAsync(settings.StartWait, cancellationToken);
        if (warnings.AfterJoining() is { } warning)
            LogWarning(warning);
        EndpointOptions own = endpoints.Value;
        LogUp(name.Value.SiloName, own.AdvertisedIPAddress, own.SiloPort, own.GatewayPort, cluster.Value.ClusterId);
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Fails the application if the silo has stopped it, so that a process manager does not take that for a normal exit.</summary>
    /// <exception cref="GridException">The silo's cluster has yielded to another cluster of the same name.</exception>
    public Task StoppedAsync(CancellationToken cancellationToken) =>
        superseded.Reason is { } reason ? Task.FromException(new GridException(reason)) : Task.CompletedTask;

    private async Task WaitUntilServedAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        Task ready = WaitForShardsAsync(timeout, cancellation);
        while (await Task.WhenAny(ready, Task.Delay(RejectionLogPeriod, cancellation)) != ready)
        {
            cancellation.ThrowIfCancellationRequested();
            string why = await WhyNotYetAsync() ?? "its shards are waiting for primaries";
            LogNotYet(why);
        }

        try
        {
            await ready;

            // An early write would keep a configured keyspace from being moved to one shard.
            await sharding.Configured.WaitAsync(timeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (GridUnavailableException missing)
        {
            string why = await WhyNotYetAsync() ?? "shards have no primary";
            LogLate(missing.Message, why);
        }
    }

    /// <summary>Calls the shards only once they exist. Each earlier attempt would read the metadata store and slow the bootstrap.</summary>
    private async Task WaitForShardsAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        await bootstrap.WhenKnown.WaitAsync(timeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        TimeSpan left = timeout - Stopwatch.GetElapsedTime(began);
        if (bootstrap.Known is null || left.TotalMilliseconds < 1)
            throw new GridUnavailableException($"The cluster was not bootstrapped within {timeout.TotalSeconds:0.#} s.");
        await grid.WaitUntilReadyAsync(left, cancellation);
    }

    /// <summary>The reason is only logged, so a failure to read it must not end the startup.</summary>
    private async Task<string?> WhyNotYetAsync()
    {
        try
        {
            return await bootstrap.WhyNotYetAsync();
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return $"the metadata store is unavailable ({failure.Message.TrimEnd('.')})";
        }
    }

    /// <summary>Waits for the first silo, without which a development cluster fails late and obscurely.</summary>
    private async Task WaitForFirstSiloAsync(IPEndPoint first, CancellationToken cancellation)
    {
        TimeSpan timeout = PortProbe.FirstSiloTimeout;
        if (!await PortProbe.WaitUntilListeningAsync(first, timeout, () => LogWaitingForFirst(first, timeout.TotalSeconds), cancellation))
        {
            throw new GridUnavailableException(
                $"The first silo, {first} ({settings.SeedsKey}), did not respond within {timeout.TotalSeconds} s. Start it first, or " +
                "specify another silo. Without the connection string, this silo forms its own cluster.");
        }
    }

    private static void CheckPort(string name, IPEndPoint endpoint)
    {
        string key = $"{SiloSection.Section}:{name}";
        if (PortProbe.FindConflict(key, endpoint) is { } conflict)
        {
            throw new GridException(
                $"Port {endpoint.Port} of {endpoint.Address} ({key}) is in use by another process, possibly another silo. Stop that " +
                $"process, or set {key} to another port, or to 0 for any free port.",
                conflict);
        }
    }

    [LoggerMessage(EventId = 1903, Level = LogLevel.Warning, Message = "{Warning}")]
    private partial void LogWarning(string warning);

    [LoggerMessage(EventId = 1904, Level = LogLevel.Information,
        Message = "The first silo, {First}, is not up yet; waiting up to {Seconds} s")]
    private partial void LogWaitingForFirst(IPEndPoint first, double seconds);

    [LoggerMessage(EventId = 1905, Level = LogLevel.Information, Message = "Grid is not ready yet: {Why}")]
    private partial void LogNotYet(string why);

    [LoggerMessage(EventId = 1906, Level = LogLevel.Warning,
        Message = "Starting the application although Grid is not ready; calls will wait: {Why}. {Missing}")]
    private partial void LogLate(string missing, string why);

    [LoggerMessage(EventId = 1907, Level = LogLevel.Information,
        Message = "{Name} is ready: silo endpoint {Address}:{SiloPort}, gateway port {GatewayPort}, cluster '{Cluster}'")]
    private partial void LogUp(string name, IPAddress address, int siloPort, int gatewayPort, string cluster);
}
