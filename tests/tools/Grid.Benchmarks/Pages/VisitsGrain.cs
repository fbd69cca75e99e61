using Grid.OrleansProviders;

namespace Grid.Benchmarks.Pages;

internal interface IVisitsGrain : IGrainWithIntegerKey
{
    /// <summary>Records a visit, and writes the state.</summary>
    Task AddAsync();
}

internal interface IPlacedVisitsGrain : IGrainWithIntegerKey
{
    /// <inheritdoc cref="IVisitsGrain.AddAsync"/>
    Task AddAsync();
}

internal sealed class VisitsGrain([PersistentState("visits")] IPersistentState<Visits> visits) : Grain, IVisitsGrain
{
    public Task AddAsync() => Visits.AddAsync(visits);
}

[PlaceWithState]
internal sealed class PlacedVisitsGrain([PersistentState("visits")] IPersistentState<Visits> visits) : Grain, IPlacedVisitsGrain
{
    public Task AddAsync() => Visits.AddAsync(visits);
}

/// <summary>The times of the last ten visits.</summary>
[GenerateSerializer]
public sealed class Visits
{
    [Id(0)]
    public List<DateTime> Times { get; set; } = [];

    internal static Task AddAsync(IPersistentState<Visits> visits)
    {
        visits.State.Times = [.. visits.State.Times.TakeLast(9), DateTime.UtcNow];
        return visits.WriteStateAsync();
    }
}
