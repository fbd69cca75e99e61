using Grid.Client.Connections;
using Grid.Client.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Client;

/// <summary>Registers named clients, with which one application uses several clusters.</summary>
public static class GridKeyedClientExtensions
{
    /// <summary>
    /// Registers an <see cref="IGrid"/> with the key <paramref name="name"/>, for the cluster in <c>ConnectionStrings:NAME</c>. Host
    /// startup waits until the cluster is ready.
    /// </summary>
    /// <remarks>
    /// The client has its own connections, and its own <see cref="GridClientOptions"/> and <see cref="GridSecurityOptions"/>, which are the
    /// options with that name. It reads its credentials from the section <c>GridClients:NAME:Security</c>, and never from <c>Security</c>.
    /// </remarks>
    /// <param name="builder">The host builder.</param>
    /// <param name="name">The service key, and the name of the connection string. The host fails to start if there is no address.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    /// <param name="configureSecurity">Configures encryption and authentication, after the configuration section has been read.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is empty.</exception>
    public static IHostApplicationBuilder AddKeyedGridClient(
        this IHostApplicationBuilder builder,
        string name,
        Action<GridClientOptions>? configure = null,
        Action<GridSecurityOptions>? configureSecurity = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddKeyedGridClient(name, configure, configureSecurity);
        return builder;
    }

    /// <summary>Registers a named client, as the overload for a host builder does.</summary>
    /// <param name="services">The service collection.</param>
    /// <param name="name">The service key, and the name of the connection string.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    /// <param name="configureSecurity">Configures encryption and authentication, after the configuration section has been read.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is empty.</exception>
    public static IServiceCollection AddKeyedGridClient(
        this IServiceCollection services,
        string name,
        Action<GridClientOptions>? configure = null,
        Action<GridSecurityOptions>? configureSecurity = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (ClientStart.AddTo(services, new StartedClient(name, MayUseOrleans: false)))
        {
            services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridClientOptions>, GridClientOptionsValidator>());
            services.TryAddKeyedSingleton<IGrid>(name, (provider, _) => Create(provider, name));
            services.AddOptions<GridSecurityOptions>(name).Configure<IServiceProvider>((security, provider) =>
            {
                if (provider.GetService<IConfiguration>() is { } configuration)
                    SecuritySection.Bind(configuration.GetSection($"GridClients:{name}:{GridSecurityOptions.Section}"), security);
            });
        }

        if (configure is not null)
            services.Configure(name, configure);
        if (configureSecurity is not null)
            services.Configure(name, configureSecurity);
        return services;
    }

    private static GridClient Create(IServiceProvider services, string name)
    {
        GridClientOptions options = services.GetRequiredService<IOptionsMonitor<GridClientOptions>>().Get(name);
        GridSecurityOptions security = services.GetRequiredService<IOptionsMonitor<GridSecurityOptions>>().Get(name);
        string setting = $"ConnectionStrings:{name}";
        string text = options.ConnectionString
            ?? services.GetService<IConfiguration>()?.GetConnectionString(name)
            ?? throw GridClientExtensions.MissingConnectionString(name);
        ClusterTarget target = ClusterTargets.Of(ConnectionText.ParseForClient(text, setting), services) with { Setting = setting };
        return GridFactory.CreateDirect(options, target, GridFactory.CreateSecurity(security, services), services);
    }
}
