using Grid.Client;
using Grid.Client.Hosting;
using Grid.Silo.InProcess;
using Grid.Silo.Separate;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Silo;

/// <summary>Hosts a silo in an application that has no grains, whichever service container it uses.</summary>
public static class GridSeparateSiloExtensions
{
    /// <summary>
    /// Runs a Grid silo in this process, in a service container of its own, and registers <see cref="IGrid"/>, <see cref="GridSettings"/>,
    /// <see cref="GridHealth"/>, <see cref="GridDrain"/> and <see cref="GridRecovery"/>. Use it in place of
    /// <see cref="GridHostExtensions.AddGrid"/>, with the same settings. Repeated calls only change the options.
    /// </summary>
    /// <remarks>
    /// The silo shares the application's configuration, Grid's options, logging, telemetry and lifetime. The application's container
    /// creates the procedures and backing stores that are registered in it. The host fails to start with an
    /// <see cref="InvalidOperationException"/> if the application also has an Orleans silo or client.
    /// </remarks>
    /// <param name="builder">The host builder.</param>
    /// <param name="configure">Changes the options after the configuration has been applied.</param>
    /// <param name="configureSilo">Adds Orleans providers and serializers to the silo, before the configuration is applied.</param>
    public static IHostApplicationBuilder AddSeparateGridSilo(
        this IHostApplicationBuilder builder, Action<GridOptions>? configure = null, Action<ISiloBuilder>? configureSilo = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSeparateGridSilo(configure, configureSilo);
        return builder;
    }

    /// <summary>Adds the same silo as the method for a host builder, for example in a <c>Startup</c> class.</summary>
    /// <param name="services">The services of a .NET host.</param>
    /// <param name="configure">Changes the options after the configuration has been applied.</param>
    /// <param name="configureSilo">Adds Orleans providers and serializers to the silo, before the configuration is applied.</param>
    public static IServiceCollection AddSeparateGridSilo(
        this IServiceCollection services, Action<GridOptions>? configure = null, Action<ISiloBuilder>? configureSilo = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        SeparateSiloSetup setup = SeparateSiloSetup.Find(services) ?? SeparateSiloSetup.AddTo(services);
        if (configureSilo is not null)
            setup.SiloSteps.Add(configureSilo);
        if (configure is not null)
            services.Configure(configure);
        if (BuildTools.IsHost)
            InProcessServices.ReplaceSilo(services);
        return services;
    }
}
