using Grid.Client;
using Grid.Security.OrleansInternals;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Silo.Hosting;

/// <summary>Runs the <see cref="SafeguardCheck"/> before an application's silo starts, with the options that are set in code.</summary>
internal sealed partial class SafeguardValidator(
    HostSettings host,
    IOptions<GridOptions> grid,
    IOptions<GridSecurityOptions> security,
    IOptions<GridZoneOptions> zone,
    IOptions<EndpointOptions> endpoints,
    IServiceProvider services,
    ILogger<SafeguardValidator> logger) : IConfigurationValidator
{
    /// <exception cref="OrleansConfigurationException">The settings ask for more than the silo would provide.</exception>
    public void ValidateConfiguration()
    {
        AppliedSettings applied = new(grid.Value)
        {
            Security = security.Value,
            Zone = zone.Value.Zone,
            Address = endpoints.Value.AdvertisedIPAddress,
            HasConnectionMiddleware = SiloConnectionHooks.HasApplicationMiddleware(services),
            BypassesStorage = BypassesStorage,
        };
        foreach (string nearMiss in host.Safeguards.FindNearMisses(applied))
            LogNearMiss(nearMiss);
        if (host.Safeguards.Check(applied) is { } weaker)
            throw new OrleansConfigurationException(weaker);
    }

    private bool BypassesStorage(string name) => name != grid.Value.RecordStorage
        && services.GetKeyedService<IGrainStorage>(grid.Value.RecordStorage) is DevelopmentGrainStorage
        && services.GetKeyedService<IGrainStorage>(name) is not (null or DevelopmentGrainStorage);

    [LoggerMessage(EventId = 1985, Level = LogLevel.Warning, Message = "{Warning}")]
    private partial void LogNearMiss(string warning);
}
