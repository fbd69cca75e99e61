using System.Reflection;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Node.Copies;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Testing;

/// <summary>Replaces an application's grid in tests.</summary>
public static class InProcessGridExtensions
{
    private static readonly Assembly GridSilo = typeof(GridOptions).Assembly;

    /// <summary>
    /// Registers an <see cref="InProcessGrid"/> as <see cref="IGrid"/>, on the container's <see cref="TimeProvider"/> if it has one. Call
    /// this after the application's registrations, for example in <c>ConfigureTestServices</c>. It replaces <c>AddGrid()</c> and
    /// <c>AddGridClient()</c> and keeps their options.
    /// </summary>
    /// <remarks>The silo of <c>AddGrid()</c> does not start, so the application's own grains do not run.</remarks>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">Configures the shard count, keyspaces, procedures and the memory limit. Other options have no effect.</param>
    public static IServiceCollection AddInProcessGrid(this IServiceCollection services, Action<GridOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        RemoveHostedServices(services, typeof(IGrid).Assembly);
        if (services.Any(static service => service.ServiceType == typeof(CopyHost)))
            DisableSilo(services);
        services.AddOptions();
        if (configure is not null)
            services.Configure(configure);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridOptions>, GridOptionsValidator>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridClientOptions>, GridClientOptionsValidator>());
        services.TryAddSingleton<GridSettings>();
        services.RemoveAll<IGrid>();
        return services.AddSingleton<IGrid>(static provider => new InProcessGrid(
            provider.GetService<TimeProvider>(),
            provider.GetRequiredService<GridSettings>(),
            provider.GetRequiredService<IOptions<GridClientOptions>>().Value,
            provider));
    }

    private static void DisableSilo(IServiceCollection services)
    {
        RemoveHostedServices(services, GridSilo);
        RemoveHostedServices(services, typeof(Orleans.Runtime.Silo).Assembly);

        // Read only the Grid section. The silo's other settings would resolve host names and look for free ports.
        services.Replace(ServiceDescriptor.Singleton(static provider => new HostSettings(
            new ConfigurationBuilder()
                .AddInMemoryCollection(provider.GetRequiredService<IConfiguration>().GetSection(GridConstants.ConfigurationSection).AsEnumerable())
                .Build())));
        services.PostConfigure<HealthCheckServiceOptions>(static health =>
        {
            foreach (HealthCheckRegistration check in health.Registrations.Where(static check => check.Factory.Method.Module.Assembly == GridSilo))
            {
                check.Factory = static provider => new ClientHealthCheck(
                    provider.GetRequiredService<IGrid>(), provider.GetRequiredService<IOptions<GridClientOptions>>().Value.Timeout);
            }
        });
    }

    private static void RemoveHostedServices(IServiceCollection services, Assembly assembly)
    {
        for (int i = services.Count - 1; i >= 0; i--)
        {
            if (services[i] is { IsKeyedService: false } service
                && service.ServiceType == typeof(IHostedService)
                && service.ImplementationType?.Assembly == assembly)
            {
                services.RemoveAt(i);
            }
        }
    }
}
