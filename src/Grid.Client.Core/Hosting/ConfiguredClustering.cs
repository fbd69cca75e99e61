using Grid.Client.Hosting;
using Grid.Client.Security;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Providers;

[assembly: RegisterProvider("Grid", "Clustering", "Client", typeof(ConfiguredClustering))]

namespace Grid.Client.Hosting;

/// <summary>Configures the application's own Orleans client when <c>Orleans:Clustering:ProviderType</c> is <c>Grid</c>.</summary>
internal sealed class ConfiguredClustering : IProviderBuilder<IClientBuilder>
{
    /// <exception cref="OptionsValidationException">The connection string is invalid.</exception>
    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        // Grid's own client has its own target, which may be a different cluster.
        if (builder.Services.Any(static service => service.ImplementationInstance is OwnClient))
            return;
        ConnectionText target = OwnClient.ReadTarget(null, builder.Configuration);
        builder.Configure<ClusterOptions>(cluster => OwnClient.Name(cluster, target));
        builder.Services.AddSingleton(new RequiredInstallation(target.Installation) { Failover = target.Failover });
        builder.Services.AddSingleton<IGatewayListProvider>(services => OwnClient.GatewaysOf(target, services));
    }
}
