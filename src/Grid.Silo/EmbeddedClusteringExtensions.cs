using Grid.Silo.Hosting;
using Grid.Silo.Metadata.Consensus;

namespace Grid.Silo;

/// <summary>Provides clustering that needs no external store.</summary>
public static class EmbeddedClusteringExtensions
{
    /// <summary>
    /// Stores Orleans membership and Grid's shard records in the silos themselves. Each change is agreed by a quorum of voters, so any one
    /// of three silos can fail. The metadata is also written to disk if <see cref="GridOptions.DataDirectory"/> is set. Call this before
    /// <see cref="GridSiloExtensions.AddGrid"/>, instead of any other clustering provider.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="configure">Configures the seed silos and the number of voters.</param>
    public static ISiloBuilder UseEmbeddedClustering(this ISiloBuilder builder, Action<EmbeddedClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (configure is not null)
            builder.Configure(configure);
        if (SiloSetup.Find(builder.Services) is { HadClustering: false } setup)
            setup.HasChosenEmbeddedStore = true;
        else
            RegisterClustering.AddTo(builder.Services, GridConstants.RecordStorage);
        return builder;
    }
}
