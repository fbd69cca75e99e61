using Grid.Client.Connections;
using Grid.Client.Hosting;
using Grid.Client.Routes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Client;

/// <summary>Connects an Orleans application to a grid that runs in another cluster.</summary>
public static class GridSeparateClientExtensions
{
    /// <summary>
    /// Registers an <see cref="IGrid"/> that has a connection of its own, even if the host is a silo or an Orleans client. Use it in place
    /// of <c>AddGridClient()</c>, which would look for the grid in the application's cluster.
    /// </summary>
    /// <remarks>
    /// It connects to <see cref="GridClientOptions.ConnectionString"/> or <c>ConnectionStrings:grid</c>, and host startup waits until the
    /// grid is ready. The application's Orleans options do not apply to it, and the <c>Security</c> section applies only to it.
    /// </remarks>
    /// <param name="builder">The host builder.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    public static IHostApplicationBuilder AddSeparateGridClient(this IHostApplicationBuilder builder, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSeparateGridClient(configure);
        return builder;
    }

    /// <summary>
    /// Registers the same client as <see cref="AddSeparateGridClient(IHostApplicationBuilder, Action{GridClientOptions}?)"/>.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    public static IServiceCollection AddSeparateGridClient(this IServiceCollection services, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddOptions<GridClientOptions>().Configure(options => configure?.Invoke(options));
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridClientOptions>, GridClientOptionsValidator>());
        services.TryAddSingleton(new SeparateGrid());
        services.Replace(ServiceDescriptor.Singleton<IGrid>(Create));
        ClientStart.AddTo(services, new StartedClient(Key: null, MayUseOrleans: false));
        return services;
    }

    private static GridClient Create(IServiceProvider services)
    {
        if (services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IGridTransport)))
            throw new InvalidOperationException("A host can use only one grid. Remove AddGrid() or AddSeparateGridClient().");
        GridClientOptions options = services.GetRequiredService<IOptions<GridClientOptions>>().Value;
        IConfiguration? configuration = services.GetService<IConfiguration>();

        // The options are not registered, because the application's silo or Orleans client would use them too.
        ConfigureOptions<GridSecurityOptions> section = new(security => SecuritySection.Read(configuration, security));
        GridSecurityOptions security = new OptionsFactory<GridSecurityOptions>(
            [section, .. services.GetServices<IConfigureOptions<GridSecurityOptions>>()],
            services.GetServices<IPostConfigureOptions<GridSecurityOptions>>()).Create(Options.DefaultName);

        // The Orleans section, which can name a connection string, describes the application's cluster.
        string? text = options.ConnectionString ?? configuration?.GetConnectionString(ConnectionText.Name);
        ClusterTarget target = ClusterTargets.Of(ConnectionText.ParseForClient(text, $"ConnectionStrings:{ConnectionText.Name}"), services);
        return GridFactory.CreateDirect(options, target, GridFactory.CreateSecurity(security, services), services);
    }
}

/// <summary>Marks the services of an application that has called <c>AddSeparateGridClient()</c>.</summary>
internal sealed class SeparateGrid;
