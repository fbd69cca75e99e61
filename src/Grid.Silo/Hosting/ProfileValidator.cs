using Grid.Client;
using Grid.Consensus;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Checks <see cref="ProductionRequirements"/> before a silo starts, including the options that are set in code.</summary>
internal sealed class ProfileValidator(IOptions<GridOptions> grid, IServiceProvider services) : IConfigurationValidator
{
    /// <exception cref="OrleansConfigurationException">A required setting is missing.</exception>
    public void ValidateConfiguration()
    {
        if (grid.Value.Profile != GridProfile.Production)
            return;
        bool isEmbedded = services.GetService<RegisterSettings>() is not null;
        HostSettings? host = services.GetService<HostSettings>();
        ProductionRequirements requirements = new()
        {
            Grid = grid.Value,
            Security = Get<GridSecurityOptions>(),
            Seeds = isEmbedded ? Get<EmbeddedClusteringOptions>().Parse() : null,
            SeedsKey = host?.SeedsKey ?? $"{nameof(EmbeddedClusteringOptions)}.{nameof(EmbeddedClusteringOptions.Silos)}",
            Address = Get<EndpointOptions>().AdvertisedIPAddress,
            UsesDevelopmentClustering = Get<DevelopmentClusterMembershipOptions>().PrimarySiloEndpoint is not null,
            HasAnyPort = host is { HasAnyPort: true },
        };
        if (requirements.Check() is { } missing)
            throw new OrleansConfigurationException(missing);
    }

    private T Get<T>()
        where T : class => services.GetRequiredService<IOptions<T>>().Value;
}
