using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Transport.Telemetry;

namespace Grid.Client.Hosting;

/// <summary>Queries the cluster in plain grain calls, from an external client or a silo. Thread-safe.</summary>
/// <param name="grains">The Orleans client or silo.</param>
/// <param name="watch">Fails the calls whose silo is gone, or null to leave that to Orleans.</param>
internal sealed class ClusterInfoCalls(IGrainFactory grains, ICallWatch? watch = null) : IClusterInfoSource
{
    /// <summary>The number of grain keys, each of which selects a gateway, that are tried to find a silo that supports a level.</summary>
    private const int MaxGatewayProbes = 16;

    public async ValueTask<ClusterInfo> GetAsync() =>
        await WatchAsync(grains.GetGrain<IGridManagementGrain>(0).GetClusterInfo).ConfigureAwait(false);

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => WatchAsync(() => RaiseThroughAnyGatewayAsync(level)).AsTask();

    private ValueTask<T> WatchAsync<T>(Func<ValueTask<T>> call) => watch is null ? call() : watch.CallAsync(call);

    private async ValueTask<FormatLevelRefusal?> RaiseThroughAnyGatewayAsync(int level)
    {
        for (int key = 0; key < MaxGatewayProbes; key++)
        {
            IGridManagementGrain gateway = grains.GetGrain<IGridManagementGrain>(key);
            if ((await gateway.GetClusterInfo().ConfigureAwait(false)).SupportedFormatLevel >= level)
                return await gateway.AsReference<IFormatLevelGrain>().RaiseFormatLevelAsync(level).ConfigureAwait(false);
        }

        FrontInfo cluster = await grains.GetGrain<IFrontGrain>(0).DescribeAsync().ConfigureAwait(false);
        return FormatLevelRefusal.Outdated(level, cluster.Silos.Select(GridAttributes.EndpointOf));
    }
}
