using Grid.Client.Compatibility;
using Grid.Client.Contracts;
using Grid.Client.Routes;

namespace Grid.Client.Hosting;

/// <summary>Queries the cluster in plain grain calls, from an external client or a silo. Thread-safe.</summary>
/// <remarks>It describes only a cluster that accepts all of this client's formats, so no call has to check a version.</remarks>
/// <param name="grains">The Orleans client or silo.</param>
/// <param name="watch">Fails the calls whose silo is gone, or null to leave that to Orleans.</param>
internal sealed class ClusterInfoCalls(IGrainFactory grains, ICallWatch? watch = null) : IClusterInfoSource
{
    /// <exception cref="GridUnavailableException">The silos are too old.</exception>
    public ValueTask<ClusterInfo> GetAsync() => watch is null ? DescribeAsync() : watch.CallAsync(DescribeAsync);

    private async ValueTask<ClusterInfo> DescribeAsync()
    {
        ClusterInfo info = await grains.GetGrain<IGridManagementGrain>(0).GetClusterInfo().ConfigureAwait(false);
        return SupportedSilos.FindProblem(info) is { } problem
            ? throw new GridUnavailableException($"The cluster can't be used, because {problem}") { IsPermanent = true }
            : info;
    }
}
