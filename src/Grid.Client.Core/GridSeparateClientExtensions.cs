using Grid.Client.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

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
        services.AddMetrics();
        services.TryAddSingleton<SeparateClient>();
        services.Replace(ServiceDescriptor.Singleton(static provider => provider.GetRequiredService<SeparateClient>().CreateGrid()));
        return services.AddHostedService<ClientStart>();
    }
}
