using System.Reflection;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Node.Copies;
using Grid.Silo.Hosting;
using Grid.Silo.Separate;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Silo.InProcess;

/// <summary>Prepares an application's services for an <see cref="InProcessHost"/>.</summary>
internal static class InProcessServices
{
    private static readonly Assembly GridSilo = typeof(GridOptions).Assembly;

    /// <summary>Keeps the application's silo or client from starting, and registers the settings and their validation.</summary>
    public static void Prepare(IServiceCollection services)
    {
        RemoveHostedServices(services, typeof(IGrid).Assembly);
        if (services.Any(static service => service.ServiceType == typeof(CopyHost)))
            DisableSilo(services);
        if (SeparateSiloSetup.Find(services) is { } separate)
        {
            separate.LastStep = DisableSilo;
            Disconnect(services);
        }

        services.AddOptions();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridOptions>, GridOptionsValidator>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridClientOptions>, GridClientOptionsValidator>());
        services.TryAddSingleton<GridSettings>();
    }

    /// <summary>Replaces the silo with an empty grid in this process, without backing stores, so that startup code still runs.</summary>
    public static void ReplaceSilo(IServiceCollection services)
    {
        Prepare(services);
        services.RemoveAll<IGrid>();
        services.AddSingleton(static provider => new InProcessHost(
            TimeProvider.System,
            provider.GetRequiredService<GridSettings>(),
            provider.GetRequiredService<IOptions<GridClientOptions>>().Value,
            provider,
            owner: null).Client);
    }

    private static void DisableSilo(IServiceCollection services)
    {
        Disconnect(services);
        RemoveHostedServices(services, typeof(Orleans.Runtime.Silo).Assembly);
        services.RemoveAll<LocalSiloStart>().RemoveAll<HostedStart>().RemoveAll<OptionalStart>();

        // Read only the Grid section. The silo's other settings would resolve host names and look for free ports.
        services.Replace(ServiceDescriptor.Singleton(static provider => new EmbeddedSettings(
            new ConfigurationBuilder()
                .AddInMemoryCollection(provider.GetRequiredService<IConfiguration>().GetSection(GridConstants.ConfigurationSection).AsEnumerable())
                .Build()).Read()));
    }

    /// <summary>Keeps the host from starting the silo, and from checking its health.</summary>
    private static void Disconnect(IServiceCollection services)
    {
        RemoveHostedServices(services, GridSilo);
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
                && (service.ImplementationType ?? service.ImplementationFactory?.Method.ReturnType)?.Assembly == assembly)
            {
                services.RemoveAt(i);
            }
        }
    }
}
