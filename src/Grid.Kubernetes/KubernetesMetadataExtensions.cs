using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Silo.Metadata.Migration;

namespace Grid.Kubernetes;

/// <summary>Provides clustering through the Kubernetes API server.</summary>
public static class KubernetesMetadataExtensions
{
    /// <summary>The store's name in <c>Clustering:Provider</c>. A migration records it, so it must never change.</summary>
    private const string Provider = "Kubernetes";

    /// <summary>
    /// Stores the Orleans membership and Grid's metadata in ConfigMaps and Secrets of the pod's namespace, with the pod's service account.
    /// The silos then need no seeds and no voters. Call this before <c>AddGrid()</c>, instead of any other clustering provider.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="name">
    /// The prefix of the objects' names, which must differ for each cluster in a namespace. It consists of up to 63 lowercase letters,
    /// digits and inner hyphens.
    /// </param>
    /// <param name="move">Prepares a running cluster to migrate its metadata.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is invalid.</exception>
    /// <exception cref="InvalidOperationException"><c>AddGrid()</c> has already been called.</exception>
    public static ISiloBuilder UseKubernetesMetadata(this ISiloBuilder builder, string name, MetadataMove move = MetadataMove.None)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(name);
        if (ObjectNames.FindProblem(name) is { } problem)
            throw new ArgumentException($"The name {problem}.", nameof(name));
        if (SiloSetup.Find(builder.Services) is not null)
            throw new InvalidOperationException($"Call {nameof(UseKubernetesMetadata)}() before AddGrid().");
        switch (move)
        {
            case MetadataMove.None:
                AddStore(GridConstants.RecordStorage);
                break;
            case MetadataMove.FromEmbedded:
                NextRecords.AddTo(builder.Services, EmbeddedDestination.Provider, Provider, AddStore);
                break;
            case MetadataMove.ToEmbedded:
                EmbeddedDestination.AddTo(builder.Services, Provider);
                AddStore(GridConstants.RecordStorage);
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(move), move, "The direction is not defined.");
        }

        return builder;

        void AddStore(string storage) => KubernetesStore.AddTo(builder.Services, name, storage);
    }
}
