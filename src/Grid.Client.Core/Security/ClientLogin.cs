using Grid.Client.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Security;

/// <summary>Authenticates the client on each connection that it opens to a silo.</summary>
internal static class ClientLogin
{
    /// <summary>Longer than the usual connection timeout, and shorter than the time a silo waits for a login.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(8);

    /// <summary>Adds the login step to the connection pipeline. Call this after adding encryption.</summary>
    public static void Connect(IConnectionBuilder connections)
    {
        ClusterSecurity security = connections.ApplicationServices.GetRequiredService<ClusterSecurity>();
        if (security.LogsIn)
            connections.Use(next => context => RunAsync(security, context, next));
    }

    /// <summary>Returns the permanent authentication failure wrapped in an Orleans exception, or null if there is none.</summary>
    public static GridAccessDeniedException? RefusalIn(Exception? failure) => failure switch
    {
        null => null,
        GridAccessDeniedException refused => refused,
        AggregateException many => many.InnerExceptions.Select(RefusalIn).FirstOrDefault(static refused => refused is not null),
        _ when GatewayPreamble.IsRejectedLength(failure, LoginFrame.Mark) => new GridAccessDeniedException(
            $"The cluster requires authentication, but this client has no credentials. Set {GridSecurityOptions.Section}:" +
            $"{nameof(GridSecurityOptions.User)} and {nameof(GridSecurityOptions.UserPassword)}, or use a certificate issued to a user.",
            failure),
        _ => RefusalIn(failure.InnerException),
    };

    private static async Task RunAsync(ClusterSecurity security, ConnectionContext context, ConnectionDelegate next)
    {
        if (!security.MaySendPassword(context))
        {
            throw new GridAccessDeniedException(
                $"The connection to {context.RemoteEndPoint} is not encrypted, so the client did not send its password or token. " +
                $"Set {GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Certificate)}, or set " +
                $"{nameof(GridSecurityOptions.AllowInsecure)} to true to send credentials in plaintext.");
        }

        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(context.ConnectionClosed);
        deadline.CancelAfter(AnswerTime);
        await context.Transport.Output.WriteAsync(security.MakeLogin(), deadline.Token).ConfigureAwait(false);
        (LoginAnswer answer, string text) = await LoginFrame.ReadAnswerAsync(context.Transport.Input, deadline.Token).ConfigureAwait(false);
        if (answer == LoginAnswer.Refused)
            throw new GridAccessDeniedException($"The silo at {context.RemoteEndPoint} rejected {security.User}: {text}.");
        if (answer != LoginAnswer.Welcome)
            throw new IOException($"the silo at {context.RemoteEndPoint} cannot authenticate {security.User} yet: {text}");
        await next(context).ConfigureAwait(false);
    }
}
