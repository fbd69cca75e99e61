using Grid.Client.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Grid.Client.Security;

/// <summary>
/// The order of a client's connection middleware, which mirrors the gateway's: Grid's TLS, the application's middleware, Grid's login,
/// and the check of the cluster's identity.
/// </summary>
internal static class ClientMiddleware
{
    /// <summary>Adds Grid's middleware to an Orleans client.</summary>
    public static void AddTo(IServiceCollection services)
    {
        ConnectTimeout.AddTo(services);
        ClientConnectionHooks.AddFirst(services, static connections =>
        {
            ConnectTimeout.Connect(connections);
            EncryptedTransport.Connect(connections);
        });
        ClientConnectionHooks.AddLast(services, LogIn);
        services.TryAddSingleton(static provider =>
            new ClusterChoice(provider.GetService<RequiredInstallation>(), provider.GetRequiredService<ILoggerFactory>()));
        ClientConnectionHooks.AddLast(services, GatewayIdentityCheck.Connect);
    }

    /// <summary>Returns the permanent authentication failure wrapped in an Orleans exception, or null if there is none.</summary>
    public static GridAccessDeniedException? RefusalIn(Exception? failure) => failure switch
    {
        null => null,
        GridAccessDeniedException refused => refused,
        AggregateException many => many.InnerExceptions.Select(RefusalIn).FirstOrDefault(static refused => refused is not null),
        _ when GatewayPreamble.IsRejectedLength(failure, LoginFrame.Mark) => ClientLogin.LacksCredentials(failure),
        _ => RefusalIn(failure.InnerException),
    };

    private static void LogIn(IConnectionBuilder connections)
    {
        ClusterSecurity security = connections.ApplicationServices.GetRequiredService<ClusterSecurity>();
        if (!security.LogsIn)
            return;
        connections.Use(next => async context =>
        {
            await ClientLogin.LogInAsync(security, context).ConfigureAwait(false);
            await next(context).ConfigureAwait(false);
        });
    }
}
