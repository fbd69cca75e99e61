using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.Client.Stores;
using Grid.Silo.Contracts;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Separate;

/// <summary>The container of a silo that is set up like any other, but apart from the application's services. Thread-safe.</summary>
internal sealed class SeparateSilo : IAsyncDisposable, IDisposable
{
    private readonly ServiceProvider _services;

    /// <exception cref="InvalidOperationException">The application has an Orleans silo, an Orleans client or another grid, or has added a
    /// backing store or a procedure to the silo's own services.</exception>
    public SeparateSilo(IServiceProvider application, SeparateSiloSetup setup)
    {
        if (setup.Application.Any(static one => one.ServiceType == typeof(IClusterClient) || one.ServiceType == typeof(SeparateGrid)))
        {
            throw new InvalidOperationException(
                "AddSeparateGridSilo() can't be combined with AddGrid(), AddSeparateGridClient(), UseOrleans() or UseOrleansClient(). " +
                "In an application with grains, call only AddGrid().");
        }

        // The builder is never built, because test hosts and design-time tools would take its host for that of the application.
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        IServiceCollection services = builder.Services;
        builder.Configuration.AddConfiguration(application.GetRequiredService<IConfiguration>());
        Share<IConfiguration>();
        Share<IHostEnvironment>();
        Share<IHostApplicationLifetime>();
        Share<IMeterFactory>();
        ApplicationLog.AddTo(services, application);
        services.AddSingleton(new ApplicationServices(application));
        builder.UseOrleans(silo =>
        {
            setup.SiloSteps.ForEach(step => step(silo));
            GridSiloExtensions.AddToApplication(silo, namesCluster: true);
        });
        if (services.Any(static one => one.ServiceType == typeof(StoreRegistration) || one.ServiceType == typeof(GridProcedure)))
        {
            throw new InvalidOperationException(
                "A separate silo uses the backing stores and procedures of the application. Add them to builder.Services, not in " +
                "configureSilo.");
        }

        SiloSetup.Find(services)!.Application = setup.Application;
        ShareOptions<GridOptions>();
        ShareOptions<GridClientOptions>();
        ShareOptions<GridSecurityOptions>();
        ShareOptions<GridTransportOptions>();
        ShareOptions<GridProcessOptions>();
        ShareOptions<GridZoneOptions>();
        ShareOptions<GridGraceOptions>();
        ShareOptions<EmbeddedClusteringOptions>();
        services.AddSingleton(_ => application.GetServices<KeyspaceContract>());
        services.AddSingleton(_ => application.GetServices<StoreRegistration>());
        setup.LastStep?.Invoke(services);
        _services = services.BuildServiceProvider();

        void Share<T>()
            where T : class => services.RemoveAll<T>().AddSingleton(application.GetRequiredService<T>());

        void ShareOptions<T>()
            where T : class
        {
            foreach (IConfigureOptions<T> step in application.GetServices<IConfigureOptions<T>>())
                services.AddSingleton(step);
            foreach (IPostConfigureOptions<T> step in application.GetServices<IPostConfigureOptions<T>>())
                services.AddSingleton(step);
        }
    }

    public IServiceProvider Services => _services;

    public ValueTask DisposeAsync() => _services.DisposeAsync();

    /// <summary>Some containers dispose only synchronously.</summary>
    public void Dispose() => Task.Run(() => DisposeAsync().AsTask()).GetAwaiter().GetResult();
}
