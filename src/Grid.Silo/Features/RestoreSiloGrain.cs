using Grid.Client;
using Grid.Client.Contracts;
using Grid.Formats.Operations;
using Grid.Security;
using Grid.Security.OrleansInternals;
using Grid.Silo.Shards;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Features;

/// <summary>Discards what the application on one silo has read from keyspaces that are being restored. Only silos can call it.</summary>
[Alias("Grid.IRestoreSiloGrain")]
internal interface IRestoreSiloGrain : IGrainWithStringKey
{
    /// <summary>Deactivates the application's grains if they depend on any of the keyspaces, and returns whether they do.</summary>
    [Alias("DeactivateGrains"), ResponseTimeout("00:02:00")]
    Task<bool> DeactivateGrainsAsync(string[] keyspaces);
}

/// <inheritdoc cref="IRestoreSiloGrain"/>
[SiloBoundPlacement, Immovable, Reentrant, GrainType("grid-restore-silo")]
internal sealed class RestoreSiloGrain(IEnumerable<GrainKeyspace> declared, TargetRules rules) : Grain, IRestoreSiloGrain
{
    private static readonly TimeSpan DeactivationTimeout = TimeSpan.FromMinutes(1);

    public async Task<bool> DeactivateGrainsAsync(string[] keyspaces)
    {
        if (!Array.Exists(keyspaces, IsUsedByGrains))
            return false;
        IGrainContext[] activations = [.. OrleansTypes.GetActivations(ServiceProvider)
            .Where(static grain => !grain.GrainId.IsClient())
            .GroupBy(static grain => grain.GrainId.Type)
            .Where(type => rules.IsOfApplication(type.Key.ToString()!))
            .SelectMany(static type => type)];
        DeactivationReason reason = new(DeactivationReasonCode.ApplicationRequested, "A backup is being restored.");
        Array.ForEach(activations, grain => grain.Deactivate(reason));
        Task[] endings = Array.ConvertAll(activations, static grain => grain.Deactivated);
        await Task.WhenAll(endings).WaitAsync(DeactivationTimeout)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        if (Array.FindIndex(endings, static ending => !ending.IsCompleted) is >= 0 and int stuck)
            throw new GridException($"Grain {activations[stuck].GrainId} has not finished its call within a minute. Restart its silo.");
        return true;
    }

    /// <summary>Streams and journals are built on the public API, so they are recognized by their names.</summary>
    private bool IsUsedByGrains(string keyspace) =>
        FeatureKeyspaces.IsOfStreams(keyspace) || FeatureKeyspaces.IsOfJournals(keyspace) || declared.Any(one => one.Name == keyspace);
}
