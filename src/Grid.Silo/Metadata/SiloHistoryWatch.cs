using System.Net;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Metadata;

/// <summary>Keeps the <see cref="SiloHistory"/> of a silo with a data directory.</summary>
/// <remarks>It records a peer with every clustering provider, because the next start may use another one.</remarks>
internal sealed partial class SiloHistoryWatch(
    IOptions<GridOptions> grid,
    IOptions<EndpointOptions> endpoints,
    IOptions<DevelopmentClusterMembershipOptions> development,
    SiloMembership membership,
    TimeProvider time,
    ILogger<SiloHistoryWatch> logger) : SiloLoop
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Precedes the bootstrap, which marks the folder.</summary>
    protected override int Stage => ServiceLifecycleStage.RuntimeServices;

    private IPEndPoint Own => new(endpoints.Value.AdvertisedIPAddress, endpoints.Value.SiloPort);

    private bool HasDisk => grid.Value.UsesDataDirectory;

    protected override Task PrepareAsync(CancellationToken cancellation)
    {
        // Only this silo loses the cluster's metadata with each restart.
        if (HasDisk && Own.Equals(development.Value.PrimarySiloEndpoint))
            TryRecord(static history => history.RecordStart());
        return Task.CompletedTask;
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (!HasDisk || !await membership.Updates.AnyAsync(_ => membership.Current.Alive.Any(silo => silo != membership.Local), stopping))
            return;
        while (!TryRecord(static history => history.RecordPeer()))
            await Task.Delay(RetryDelay, time, stopping);
    }

    /// <summary>The journal reports a disk that fails.</summary>
    private bool TryRecord(Action<SiloHistory> record)
    {
        try
        {
            record(new SiloHistory(grid.Value, Own));
            return true;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogFailed(failure);
            return false;
        }
    }

    [LoggerMessage(EventId = 2290, Level = LogLevel.Debug, Message = "Failed to record whether the cluster has other silos")]
    private partial void LogFailed(Exception failure);
}
