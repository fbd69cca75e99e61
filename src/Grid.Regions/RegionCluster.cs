using Grid.Client.Compatibility;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Operations;
using Grid.Node.Settings;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>This cluster or another one, as one run of a link calls it. Thread-safe.</summary>
/// <param name="grains">The cluster's grains.</param>
/// <param name="settings">This cluster's settings.</param>
/// <param name="time">The clock.</param>
/// <param name="connection">The connection to another cluster, which this instance owns.</param>
internal sealed class RegionCluster(IGrainFactory grains, INodeSettings settings, TimeProvider time, RegionConnection? connection = null)
    : IAsyncDisposable
{
    /// <summary>Together, these allow enough time for a failover.</summary>
    private const int MaxAttempts = 100;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    public IGrainFactory Grains => grains;

    public IRegionGrain Grain { get; } = grains.GetGrain<IRegionGrain>(Guid.NewGuid());

    /// <summary>Returns a link's keyspaces with this cluster's routing.</summary>
    public RoutedKeyspace[] KeyspacesOf(FollowLink link)
    {
        KeyspaceRouting routing = settings.Current.Routing;
        return [.. link.Keyspaces.Select(Describe)];

        RoutedKeyspace Describe(string name) => new(name, routing.IsSingleShard(name)) { PrefixRules = routing.RulesOf(name)?.Text };
    }

    /// <summary>Waits until every shard has a primary, and describes the cluster.</summary>
    /// <exception cref="InvalidOperationException">A shard has no primary, or another cluster's version is too old.</exception>
    public async Task<RegionDescription> DescribeAsync(FollowLink link, CancellationToken cancellation)
    {
        if (connection is not null)
            await CheckVersionAsync(cancellation);
        RoutedKeyspace[] keyspaces = KeyspacesOf(link);
        return await RetryAsync(() => Grain.DescribeRegionAsync(keyspaces), cancellation);
    }

    /// <inheritdoc cref="IRegionGrain.TakeCutAsync"/>
    public Task<ulong[]> TakeCutAsync(CancellationToken cancellation) => RetryAsync(Grain.TakeCutAsync, cancellation);

    public ShardReader ReaderOf(ShardHead head)
    {
        string key = SiloBoundKey.ForReader("region", head.Shard, head.Silo);
        IRegionReaderGrain reader = grains.GetGrain<IRegionReaderGrain>(key);
        return new ShardReader(this, reader, reader.AsReference<ICopyReaderGrain>(), head.Silo);
    }

    /// <summary>Waits for a call, and fails early if the connection is lost or silent.</summary>
    /// <param name="call">The call.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <param name="silo">The silo that runs the call, if it may be another than the gateway.</param>
    public async Task<T> WaitAsync<T>(Task<T> call, CancellationToken cancellation, string? silo = null)
    {
        await WaitAsync((Task)call, cancellation, silo);
        return await call;
    }

    /// <inheritdoc cref="WaitAsync{T}"/>
    public Task WaitAsync(Task call, CancellationToken cancellation, string? silo = null)
    {
        Task watched = connection is null || call.IsCompleted ? call : connection.WatchAsync(call, silo);
        watched.Ignore();
        return watched.WaitAsync(cancellation);
    }

    public ValueTask DisposeAsync() => connection?.DisposeAsync() ?? default;

    private async Task CheckVersionAsync(CancellationToken cancellation)
    {
        ClusterInfo info = await WaitAsync(grains.GetGrain<IGridManagementGrain>(0).GetClusterInfo().AsTask(), cancellation);
        if (SupportedSilos.FindProblem(info) is not null)
        {
            throw new InvalidOperationException(
                $"The source runs Grid {info.Version}, but a link needs {SupportedSilos.OldestVersion} or later. Upgrade the source.");
        }
    }

    private async Task<T> RetryAsync<T>(Func<Task<T>> call, CancellationToken cancellation)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await WaitAsync(call(), cancellation);
            }
            catch (InvalidOperationException) when (attempt < MaxAttempts)
            {
                await Task.Delay(RetryDelay, time, cancellation);
            }
        }
    }
}
