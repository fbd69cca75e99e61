using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Applies <see cref="HostSettings"/> to the options of Orleans and Grid. Code that is registered after these steps wins.</summary>
internal static class SettingsBinding
{
    /// <summary>Adds the steps before all of the application's code.</summary>
    public static void AddTo(IServiceCollection services, SiloSetup setup)
    {
        Bind<GridOptions>(static (grid, settings, _) => settings.ApplyTo(grid));
        Bind<ClusterOptions>(static (cluster, settings, _) => settings.ApplyTo(cluster));
        Bind<EndpointOptions>((endpoints, settings, _) => settings.ApplyTo(endpoints, setup.ClustersItself));
        Bind<GridProcessOptions>(static (process, settings, _) => settings.ApplyTo(process));
        Bind<GridZoneOptions>(static (zone, settings, _) => settings.ApplyTo(zone));
        Bind<GridGraceOptions>(static (grace, settings, _) => settings.ApplyTo(grace));
        Bind<SiloOptions>(static (silo, settings, provider) =>
            settings.ApplyTo(silo, provider.GetRequiredService<IOptions<EndpointOptions>>().Value));
        if (!setup.HadClustering)
            Bind<EmbeddedClusteringOptions>(static (clustering, settings, _) => settings.ApplyTo(clustering));

        // A silo hands over its shards before it stops, which the default shutdown timeout would interrupt.
        services.Insert(0, Describe<HostOptions>(static (host, provider) =>
            host.ShutdownTimeout = HostSettings.StopTime(provider.GetRequiredService<HostSettings>().Grid)));

        void Bind<T>(Action<T, HostSettings, IServiceProvider> apply)
            where T : class
        {
            services.Insert(0, Describe<T>((options, provider) =>
                ManualSilo.Restrict(provider, options, () => apply(options, provider.GetRequiredService<HostSettings>(), provider))));
            setup.SettingSteps.Add(services[0]);
        }
    }

    /// <summary>Moves the steps after the code that has run so far, once.</summary>
    public static void Prefer(IServiceCollection services, SiloSetup setup)
    {
        if (setup.PrefersConfiguration)
            return;
        setup.PrefersConfiguration = true;
        foreach (ServiceDescriptor step in setup.SettingSteps.Where(services.Remove))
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

    private static ServiceDescriptor Describe<T>(Action<T, IServiceProvider> apply)
        where T : class => ServiceDescriptor.Transient<IConfigureOptions<T>>(provider => new Step<T>(options => apply(options, provider)));

    private sealed class Step<T>(Action<T> apply) : ConfigureOptions<T>(apply)
        where T : class;
}
