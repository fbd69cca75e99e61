using Grid.Consensus;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Records;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>Gives each cluster of a service its own cache, as in a blue/green deployment with one service ID and two cluster IDs.</summary>
/// <remarks>
/// The first cluster owns the plain keys, which every version uses. The keys of the others end with their cluster ID. Users belong to the
/// service, so that a new cluster is never unprotected. Other profiles refuse a second cluster, which would lack the data. Thread-safe.
/// </remarks>
internal sealed class MetadataScope(IOptions<GridOptions> grid, IOptions<ClusterOptions> cluster)
{
    private const string ClusterName = "cluster";
    private const string UsersName = "users";

    private static readonly GrainId ClusterKey = GrainId.Create($"grid-{ClusterName}", "0");

    private string? _suffix;

    /// <summary>Returns the part of a storage that belongs to this cluster.</summary>
    public IGrainStorage Apply(IGrainStorage storage) =>
        grid.Value.Profile != GridProfile.Cache || storage is RegisterGrainStorage or DevelopmentGrainStorage
            ? storage
            : new ScopedStorage(storage, this);

    private static GrainId WithSuffix(GrainId id, string suffix) => GrainId.Create(id.Type, id.Key + suffix);

    private async Task<GrainId> MapAsync(IGrainStorage storage, string name, GrainId id, CancellationToken cancellation)
    {
        if (name == UsersName)
            return id;
        while (Volatile.Read(ref _suffix) is null)
            Interlocked.CompareExchange(ref _suffix, await TryChooseSuffixAsync(storage, cancellation).ConfigureAwait(false), null);
        return WithSuffix(id, _suffix!);
    }

    /// <returns>Null if another silo has just taken the plain keys.</returns>
    private async Task<string?> TryChooseSuffixAsync(IGrainStorage storage, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        string suffix = $"@{cluster.Value.ClusterId}";
        StoredValue<ClusterState> own = new();
        await storage.ReadStateAsync(ClusterName, WithSuffix(ClusterKey, suffix), own, cancellation).ConfigureAwait(false);
        if (own.State.IsClaimed)
            return suffix;

        StoredValue<ClusterState> first = new();
        await storage.ReadStateAsync(ClusterName, ClusterKey, first, cancellation).ConfigureAwait(false);
        string owner = ClusterStateStore.ClusterIdOf(first.State);
        if (owner.Length > 0 || first.State.IsClaimed)
            return owner.Length == 0 || owner == cluster.Value.ClusterId || first.State is IMovable { Mark: not null } ? "" : suffix;
        try
        {
            first.State = new ClusterState { ServiceId = cluster.Value.ServiceId, ClusterId = cluster.Value.ClusterId };
            await storage.WriteStateAsync(ClusterName, ClusterKey, first, cancellation).ConfigureAwait(false);
            return "";
        }
        catch (InconsistentStateException)
        {
            return null;
        }
    }

    private sealed class ScopedStorage(IGrainStorage storage, MetadataScope scope) : IGrainStorage
    {
        public async Task ReadStateAsync<T>(
            string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
        {
            GrainId id = await scope.MapAsync(storage, stateName, grainId, cancellationToken).ConfigureAwait(false);
            await storage.ReadStateAsync(stateName, id, grainState, cancellationToken).ConfigureAwait(false);
        }

        public async Task WriteStateAsync<T>(
            string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
        {
            GrainId id = await scope.MapAsync(storage, stateName, grainId, cancellationToken).ConfigureAwait(false);
            await storage.WriteStateAsync(stateName, id, grainState, cancellationToken).ConfigureAwait(false);
        }

        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            throw new NotSupportedException("Records are replaced, never cleared.");
    }
}
