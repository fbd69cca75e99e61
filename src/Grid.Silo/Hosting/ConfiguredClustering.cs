using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Orleans.Providers;

[assembly: RegisterProvider("Grid", "Clustering", "Silo", typeof(ConfiguredClustering))]

namespace Grid.Silo.Hosting;

/// <summary>
/// The clustering provider for <c>Orleans:Clustering:ProviderType</c> = <c>Grid</c>, as set by an Aspire app host. Every member of Grid's
/// membership is a Grid silo, so this does everything that <c>AddGrid()</c> does.
/// </summary>
internal sealed class ConfiguredClustering : IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        GridSiloExtensions.AddToApplication(builder, namesCluster: true);
}
