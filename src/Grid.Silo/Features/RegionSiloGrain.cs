using Grid.Regions;
using Grid.Silo.Contracts;
using Grid.Silo.Features;
using Grid.Silo.Shards;
using Orleans.Placement;

namespace Grid.Silo.Regions;

/// <inheritdoc cref="IRegionSiloGrain"/>
[SiloBoundPlacement, Immovable, GrainType("grid-region-silo")]
internal sealed class RegionSiloGrain(IServiceProvider silo) : Grain, IRegionSiloGrain
{
    private readonly PrimaryLogs _logs = OptionalFeatures.Regions(silo).Logs;

    public Task<ShardHead[]> GetHeadsAsync() => _logs.GetHeadsAsync();

    public Task<byte[]> ReadLogsAsync(RoutedKeyspace[] keyspaces, CursorCall[] cursors) => _logs.ReadLogsAsync(keyspaces, cursors);

    public Task SkipEpochsAsync(int shard, long epoch) => _logs.SkipEpochsAsync(shard, epoch);
}
