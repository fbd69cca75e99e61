using Grid.Regions;
using Grid.Security;
using Grid.Silo.Contracts;
using Grid.Silo.Features;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Regions;

/// <inheritdoc cref="IRegionGrain"/>
[PreferLocalPlacement, Immovable, Reentrant, CollectionAgeLimit(Minutes = 2), GrainType("grid-region")]
internal sealed class RegionGrain(IServiceProvider silo, CallGate gate) : Grain, IRegionGrain, IIncomingGrainCallFilter, IDisposable
{
    private readonly RegionEndpoint _endpoint = OptionalFeatures.Regions(silo).CreateEndpoint();

    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IRegionGrain));

    public Task<RegionDescription> DescribeRegionAsync(RoutedKeyspace[] keyspaces) => _endpoint.DescribeRegionAsync(keyspaces);

    public Task<ulong[]> TakeCutAsync() => _endpoint.TakeCutAsync();

    public Task StreamShardsAsync(RoutedKeyspace[] keyspaces, CursorCall[] cursors) => _endpoint.StreamShardsAsync(keyspaces, cursors);

    public Task<byte[]> NextDeliveryAsync(long number, long[] takenBytes) => _endpoint.NextDeliveryAsync(number, takenBytes);

    public Task FreezeAsync(SwitchRequest request) => _endpoint.FreezeAsync(request);

    public Task ThawAsync(SwitchAttempt attempt) => _endpoint.ThawAsync(attempt);

    public Task FenceAsync(SwitchRequest request) => _endpoint.FenceAsync(request);

    public void Dispose() => _endpoint.Dispose();
}
