using Grid.Admin.Data;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Silo;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Admin;

/// <summary>Maps the admin page's files, API and actions, for an application and for <c>grid serve</c>.</summary>
internal static class AdminEndpoints
{
    /// <summary>Maps the endpoints. The caller controls who may view them.</summary>
    /// <param name="routes">The route group of the page.</param>
    /// <param name="site">Describes the silo that serves the page.</param>
    /// <param name="cluster">Returns the operator grain, or null while the cluster is unavailable.</param>
    /// <param name="links">Returns the grain that controls the links, while the cluster is available.</param>
    /// <param name="grid">Returns the silo's client, for the queues and the data browser.</param>
    /// <param name="recovery">Recovers from a permanent loss.</param>
    /// <param name="actionFilter">Decides whether an action may run.</param>
    /// <param name="logger">Logs the actions.</param>
    /// <param name="auditLog">Returns the silo's audit log, for the destructive actions.</param>
    /// <returns>The route group of the actions.</returns>
    public static RouteGroupBuilder Map(
        IEndpointRouteBuilder routes, AdminSite site, Func<IGridOperatorGrain?> cluster, Func<IFollowGrain> links, Func<IGrid> grid,
        GridRecovery recovery, IEndpointFilter actionFilter, ILogger logger, Func<IAuditLog> auditLog)
    {
        AdminApi api = new(site, cluster, TimeProvider.System, links, recovery, logger);
        routes.ServiceProvider.GetRequiredService<IHostApplicationLifetime>().ApplicationStopped.Register(api.Dispose);
        AdminAssets.Map(routes);
        api.Map(routes);
        QueueApi.Map(routes, api, grid);
        AdminAudit audit = new(site.Actions, auditLog);
        RouteGroupBuilder actions = new AdminActions(api, logger, audit).Map(routes).AddEndpointFilter(actionFilter);
        new DataApi(site.DataAccess, () => cluster() is null ? null : grid(), TimeProvider.System, logger, audit).Map(actions, api);
        return actions;
    }
}

/// <summary>The silo that serves the admin page.</summary>
/// <param name="ClusterId">The ID of its cluster.</param>
/// <param name="SiloName">Its name.</param>
/// <param name="Actions">How it authorizes actions.</param>
/// <param name="DataAccess">What the actions can do with stored data.</param>
internal sealed record AdminSite(string ClusterId, string SiloName, ActionAccess Actions, AdminDataAccess DataAccess = AdminDataAccess.None);

/// <summary>How the admin page's actions are authorized.</summary>
internal enum ActionAccess
{
    /// <summary>The page is read-only.</summary>
    None,

    /// <summary>By the admin token of <c>grid serve</c>.</summary>
    Token,

    /// <summary>By an authorization policy of the application.</summary>
    Policy,
}
