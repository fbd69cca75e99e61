using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Applies <see cref="HostSettings"/> to the options of Orleans and Grid, either before or after the application's code.</summary>
internal static class SettingsBinding
{
    /// <summary>Applies the settings before all of the application's code.</summary>
    public static void AddDefaults(IServiceCollection services, SiloSetup setup)
    {
        foreach (ServiceDescriptor step in CreateSteps(setup, () => !setup.PrefersConfiguration))
            services.Insert(0, step);

        // A silo hands over its shards before it stops, which the default shutdown timeout would interrupt.
        services.Insert(0, Describe<HostOptions>(static (host, provider) =>
            host.ShutdownTimeout = HostSettings.StopTime(provider.GetRequiredService<HostSettings>().Grid)));
    }

    /// <summary>Applies the settings after the code that has run so far instead.</summary>
    public static void Prefer(IServiceCollection services, SiloSetup setup)
    {
        if (setup.PrefersConfiguration)
            return;
        setup.PrefersConfiguration = true;
        foreach (ServiceDescriptor step in CreateSteps(setup, static () => true))
            services.Add(step);
    }

    /// <summary>Applies only the application's code to options.</summary>
    public static T ApplyCode<T>(IServiceProvider services, T options)
        where T : class
    {
        foreach (IConfigureOptions<T> step in services.GetServices<IConfigureOptions<T>>().Where(static step => step is not Step<T>))
            step.Configure(options);
        foreach (IPostConfigureOptions<T> step in services.GetServices<IPostConfigureOptions<T>>())
            step.PostConfigure(Options.DefaultName, options);
        return options;
    }

    /// <remarks>Version 0.5.0 never read the sections of a manual silo, so they must not change where such a silo finds its data.</remarks>
    private static IEnumerable<ServiceDescriptor> CreateSteps(SiloSetup setup, Func<bool> applies)
    {
        yield return Bind<GridOptions>((grid, settings, _) =>
        {
            GridOptions defaults = grid.Copy();
            settings.ApplyTo(grid);
            if (!setup.IsManual)
                return;
            grid.ShardCount = defaults.ShardCount;
            grid.RecordStorage = defaults.RecordStorage;
        });
        yield return Bind<ClusterOptions>((cluster, settings, _) =>
        {
            if (!setup.IsManual)
                settings.ApplyTo(cluster);
        });
        yield return Bind<EndpointOptions>((endpoints, settings, provider) =>
        {
            // The silo's folder in the data directory is named after its port.
            int port = endpoints.SiloPort;
            settings.ApplyTo(endpoints, setup.ClustersItself);
            if (setup.IsManual && endpoints.SiloPort != port && ApplyCode(provider, new GridOptions()).DataDirectory.Length > 0)
                endpoints.SiloPort = port;
        });
        yield return Bind<GridProcessOptions>(static (process, settings, _) => settings.ApplyTo(process));
        yield return Bind<GridZoneOptions>(static (zone, settings, _) => settings.ApplyTo(zone));
        yield return Bind<GridGraceOptions>(static (grace, settings, _) => settings.ApplyTo(grace));
        yield return Bind<SiloOptions>((silo, settings, provider) =>
        {
            if (!setup.IsManual || settings.Silo.Name.Length > 0)
                settings.ApplyTo(silo, provider.GetRequiredService<IOptions<EndpointOptions>>().Value);
        });
        if (!setup.HadClustering)
            yield return Bind<EmbeddedClusteringOptions>(static (clustering, settings, _) => settings.ApplyTo(clustering));

        ServiceDescriptor Bind<T>(Action<T, HostSettings, IServiceProvider> apply)
            where T : class => Describe<T>((options, provider) =>
            {
                if (applies())
                    apply(options, provider.GetRequiredService<HostSettings>(), provider);
            });
    }

    private static ServiceDescriptor Describe<T>(Action<T, IServiceProvider> apply)
        where T : class => ServiceDescriptor.Transient<IConfigureOptions<T>>(provider => new Step<T>(options => apply(options, provider)));

    private sealed class Step<T>(Action<T> apply) : ConfigureOptions<T>(apply)
        where T : class;
}
