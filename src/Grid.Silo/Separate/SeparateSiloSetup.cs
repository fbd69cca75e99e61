using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Separate;

/// <summary>Registers a <see cref="SeparateSilo"/> in an application, and collects its setup until the application is built.</summary>
internal sealed class SeparateSiloSetup(IServiceCollection application)
{
    public IServiceCollection Application => application;

    /// <summary>The application's changes to the silo, which precede Grid's own.</summary>
    public List<Action<ISiloBuilder>> SiloSteps { get; } = [];

    /// <summary>Changes the silo's services after all other steps.</summary>
    public Action<IServiceCollection>? LastStep { get; set; }

    /// <summary>Returns the setup of an application that has a separate silo, or null.</summary>
    public static SeparateSiloSetup? Find(IServiceCollection services) =>
        (SeparateSiloSetup?)services.FirstOrDefault(static one => one.ServiceType == typeof(SeparateSiloSetup))?.ImplementationInstance;

    public static SeparateSiloSetup AddTo(IServiceCollection services)
    {
        SeparateSiloSetup setup = new(services);
        services.AddOptions().AddMetrics().AddSingleton(setup);
        services.AddSingleton(provider => new SeparateSilo(provider, setup));
        services.AddHostedService<SeparateSiloService>();
        KeyRingPreload.MoveBehind(services, typeof(SeparateSiloService));
        DrainingHost.AddTo(services, static application => application.GetRequiredService<SeparateSilo>().Services);
        services.Insert(0, ServiceDescriptor.Transient(CreateShutdownTimeout));
        Expose<IGrid>();
        Expose<GridSettings>();
        Expose<GridHealth>();
        Expose<GridDrain>();
        Expose<GridRecovery>();

        // The admin page needs these. The grain factory also keeps AddGridClient() from creating a connection of its own.
        Expose<IGrainFactory>();
        Expose<IAuditLog>();
        Expose<ILocalKeyspaces>();
        Expose<IOptions<ClusterOptions>>();
        Expose<IOptions<SiloOptions>>();
        return setup;

        void Expose<T>()
            where T : class => services.RemoveAll<T>()
                .AddSingleton(static provider => provider.GetRequiredService<SeparateSilo>().Services.GetRequiredService<T>());
    }

    /// <summary>The host reads its options while it is built, which is too early to create the silo's container.</summary>
    private static IConfigureOptions<HostOptions> CreateShutdownTimeout(IServiceProvider services)
    {
        SectionReader reader = new(services.GetRequiredService<IConfiguration>());
        GridOptions grid = reader.Read(GridConstants.ConfigurationSection, new GridOptions());
        return new ConfigureOptions<HostOptions>(host => host.ShutdownTimeout = HostSettings.StopTime(grid));
    }
}
