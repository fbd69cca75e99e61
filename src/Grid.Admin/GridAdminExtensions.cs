using System.Diagnostics.CodeAnalysis;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Admin;

/// <summary>Adds the admin page to an ASP.NET Core application that hosts a silo.</summary>
public static class GridAdminExtensions
{
    /// <summary>
    /// Maps the admin page and its JSON API. Call <c>RequireAuthorization</c> on the result: outside the Development environment, the
    /// endpoints respond with 403 unless they require authorization. The application's fallback policy does not count.
    /// </summary>
    /// <param name="endpoints">The application, or one of its route groups.</param>
    /// <param name="prefix">The path of the page, such as <c>/grid</c>.</param>
    /// <param name="configure">Configures the options. By default, the page is read-only.</param>
    /// <returns>A builder for conventions that apply to the page, its files and its API.</returns>
    /// <exception cref="InvalidOperationException">The application does not host a silo.</exception>
    /// <exception cref="ArgumentException"><see cref="GridAdminOptions.ActionPolicy"/> is empty or white space.</exception>
    public static IEndpointConventionBuilder MapGridAdmin(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string prefix, Action<GridAdminOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(prefix);
        IServiceProvider services = endpoints.ServiceProvider;
        if (!services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(GridHealth)))
        {
            throw new InvalidOperationException(
                "MapGridAdmin() needs a silo in this application. Call builder.AddGrid(), or open the admin page of one of the silos.");
        }

        GridAdminOptions options = new();
        configure?.Invoke(options);

        // ASP.NET Core would apply the default policy, which admits every authenticated user.
        if (options.ActionPolicy is { } name && string.IsNullOrWhiteSpace(name))
        {
            throw new ArgumentException(
                "ActionPolicy is empty. Set it to the name of an authorization policy, or to null for a read-only page.", nameof(configure));
        }

        RouteGroupBuilder page = endpoints.MapGroup(prefix).ExcludeFromDescription();
        if (!services.GetRequiredService<IHostEnvironment>().IsDevelopment())
            page.AddEndpointFilter(new AuthorizationRequiredFilter(services.GetRequiredService<ILogger<AuthorizationRequiredFilter>>()));
        AdminSite site = new(
            services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId,
            services.GetRequiredService<IOptions<SiloOptions>>().Value.SiloName ?? "",
            options.ActionPolicy is null ? ActionAccess.None : ActionAccess.Policy,
            options.DataAccess);
        RouteGroupBuilder actions = AdminEndpoints.Map(
            page,
            site,
            () => services.GetRequiredService<GridHealth>().IsStarted
                ? services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0)
                : null,
            () => services.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0),
            services.GetRequiredService<IGrid>,
            services.GetRequiredService<GridRecovery>(),
            new ApplicationActionFilter(site.Actions),
            services.GetRequiredService<ILogger<AdminActions>>(),
            services.GetRequiredService<IAuditLog>);
        if (options.ActionPolicy is { } policy)
            actions.RequireAuthorization(new ActionPolicyAttribute(policy));
        return page;
    }

    /// <summary>
    /// Makes this silo report the lag, the age of the oldest item and the dead letters of work queues and durable streams, on the meter
    /// <c>Grid</c>. Call it on every silo, because each reports the queues in its own shards. <c>grid serve</c> always reports them.
    /// </summary>
    /// <param name="services">The services of an application that hosts a silo.</param>
    public static IServiceCollection AddGridQueueMetrics(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        return services.AddHostedService<SiloQueueMetrics>();
    }
}
