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
    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
        UseConnectionString(builder, ConnectionText.Read(null, builder.Configuration));

    /// <summary>Makes an Orleans client connect to the cluster in a connection string.</summary>
    public static void UseConnectionString(IClientBuilder builder, ConnectionText target)
    {
        builder.Configure<ClusterOptions>(cluster => Name(cluster, target));
        builder.Services.AddSingleton(new RequiredInstallation(target.Installation) { Failover = target.Failover });
        builder.Services.AddSingleton<IGatewayListProvider>(services =>
            new NamedGateways(target, services.GetRequiredService<IOptions<GatewayOptions>>().Value.GatewayListRefreshPeriod));
    }

    /// <summary>
    /// Sets the cluster and service IDs from the connection string, else from the application's options, else to the defaults.
    /// </summary>
    public static void Name(ClusterOptions cluster, ConnectionText target)
    {
        cluster.ClusterId = target.ClusterId ?? OrDefault(cluster.ClusterId, ClusterOptions.DefaultClusterId);
        cluster.ServiceId = target.ServiceId ?? OrDefault(cluster.ServiceId, ClusterOptions.DefaultServiceId);

        static string OrDefault(string id, string orleansDefault) => id == orleansDefault ? ConnectionText.DefaultId : id;
    }
}
