using Grid.Admin;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Security;
using Grid.Server.Configuration;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Web.Admin;

/// <summary>Serves the admin page under the cluster's users and the admin token.</summary>
internal static class AdminPages
{
    /// <summary>The log category of actions, by which operators filter.</summary>
    private const string ActionCategory = "Grid.Server.Web.Admin.AdminActions";

    /// <summary>
    /// Ends the pipeline with the admin page. The first request builds it, because its compiled endpoints take several megabytes and most
    /// silos never serve it.
    /// </summary>
    public static void Use(IApplicationBuilder web, IServiceProvider silo)
    {
        Lazy<RequestDelegate> pages = new(() => Build(silo));
        web.Run(context => pages.Value(context));
    }

    /// <summary>Returns an empty pipeline that can route requests. Its application provides services, and is never started.</summary>
    private static IApplicationBuilder CreatePipeline(IServiceProvider silo)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ApplicationName = "grid" });
        builder.Services.AddRoutingCore();
        builder.Services.AddSingleton(silo.GetRequiredService<ILoggerFactory>());
        builder.WebHost.UseKestrelCore();
        return ((IApplicationBuilder)builder.Build()).New();
    }

    private static RequestDelegate Build(IServiceProvider silo)
    {
        IApplicationBuilder web = CreatePipeline(silo);
        ServerSettings settings = silo.GetRequiredService<ServerSettings>();
        GridHealth health = silo.GetRequiredService<GridHealth>();
        AdminToken token = new(settings.Admin.Token, TimeProvider.System);
        ILogger logger = silo.GetRequiredService<ILoggerFactory>().CreateLogger(ActionCategory);

        // The API is unavailable until the users are loaded, because they determine who may access it.
        Task usersKnown = silo.GetRequiredService<Callers>().Known;
        web.UseRouting();
        AdminLogin.Use(web, token, silo);
        web.UseEndpoints(routes => AdminEndpoints.Map(
            routes,
            new AdminSite(settings.Silo.ClusterId, settings.Name, token.IsSet ? ActionAccess.Token : ActionAccess.None, settings.Admin.DataAccess),
            () => health.IsStarted && usersKnown.IsCompleted ? silo.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0) : null,
            () => silo.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0),
            silo.GetRequiredService<IGrid>,
            silo.GetRequiredService<GridRecovery>(),
            new AdminTokenFilter(token, logger),
            logger,
            silo.GetRequiredService<IAuditLog>));
        return web.Build();
    }
}
