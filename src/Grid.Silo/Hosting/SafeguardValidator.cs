using System.Reflection;
using Grid.Client;
using Grid.Security;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Silo.Hosting;

/// <summary>Runs the <see cref="SafeguardCheck"/> before an application's silo starts, with the options that are set in code.</summary>
internal sealed class SafeguardValidator(
    HostSettings host,
    IOptions<GridOptions> grid,
    IOptions<GridSecurityOptions> security,
    IOptions<GridZoneOptions> zone,
    IOptions<EndpointOptions> endpoints,
    IEnumerable<IConfigureOptions<SiloConnectionOptions>> connections,
    IServiceProvider services) : IConfigurationValidator
{
    private static readonly Assembly[] OwnAssemblies = [typeof(GridOptions).Assembly, typeof(EncryptedListeners).Assembly];

    /// <exception cref="OrleansConfigurationException">The settings ask for more than the silo would provide.</exception>
    public void ValidateConfiguration()
    {
        AppliedSettings applied = new(grid.Value)
        {
            Security = security.Value,
            Zone = zone.Value.Zone,
            Address = endpoints.Value.AdvertisedIPAddress,
            HasConnectionMiddleware = connections.OfType<ConfigureNamedOptions<SiloConnectionOptions>>()
                .Any(static step => !OwnAssemblies.Contains(step.Action?.Method.Module.Assembly)),
            BypassesStorage = BypassesStorage,
        };
        if (host.Safeguards.Check(applied) is { } weaker)
            throw new OrleansConfigurationException(weaker);
    }

    private bool BypassesStorage(string name) => name != grid.Value.RecordStorage
        && services.GetKeyedService<IGrainStorage>(grid.Value.RecordStorage) is DevelopmentGrainStorage
        && services.GetKeyedService<IGrainStorage>(name) is not (null or DevelopmentGrainStorage);
}
