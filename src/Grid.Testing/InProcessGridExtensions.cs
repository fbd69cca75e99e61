using Grid.Client;
using Grid.Silo;
using Grid.Silo.InProcess;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

namespace Grid.Testing;

/// <summary>Replaces an application's grid in tests.</summary>
public static class InProcessGridExtensions
{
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
        InProcessServices.Prepare(services);
        if (configure is not null)
            services.Configure(configure);
        services.RemoveAll<IGrid>();
        return services.AddSingleton<IGrid>(static provider => new InProcessGrid(
            provider.GetService<TimeProvider>(),
            provider.GetRequiredService<GridSettings>(),
            provider.GetRequiredService<IOptions<GridClientOptions>>().Value,
            provider));
    }
}
