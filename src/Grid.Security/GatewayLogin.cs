using System.IO.Pipelines;
using Grid.Client.Security;
using Grid.Security.OrleansInternals;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Grid.Security;

/// <summary>
/// Authenticates gateway connections by password, token or certificate if the cluster has users. <see cref="FrameGuard"/> then validates
/// every message.
/// </summary>
/// <remarks>Thread-safe. With users, no connection reaches Orleans except through a <see cref="GatewayReader"/>.</remarks>
internal sealed class GatewayLogin(
    Callers callers,
    ClientLimits limits,
    ICallerDirectory directory,
    Credentials credentials,
    TargetRules rules,
    AuditLog audit,
    OrleansCheck orleans,
    ILocalSiloDetails local,
    IClusterIdentitySource cluster,
    Serializer<ClientPreamble> handshakes)
{
    private static readonly TimeSpan LoginTime = TimeSpan.FromSeconds(10);

    /// <summary>Adds the middleware to the gateway, after TLS.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<Callers>();
        services.AddSingleton<CallGate>();
        services.AddSingleton<OrleansLayout>();
        services.AddSingleton<OrleansCheck>();
        services.AddSingleton<IConfigurationValidator>(static sp => sp.GetRequiredService<OrleansCheck>());
        services.AddSingleton<ClientNumbers>();
        services.AddSingleton<AuditLog>();
        services.AddSingleton<IAuditLog>(static sp => sp.GetRequiredService<AuditLog>());
        services.AddSingleton<BatchAudit>();
        services.AddSingleton<TargetRules>();
        services.AddSingleton<PasswordChecks>();
        services.AddSingleton<ServiceTokens>();
        services.AddSingleton<IConfigurationValidator>(static sp => sp.GetRequiredService<ServiceTokens>());
        services.AddSingleton<Credentials>();
        services.AddSingleton<GatewayLogin>();
        services.HandleClients<GatewayLogin>(static (handler, next, context) => handler.RunAsync(next, context));
    }

    private async Task RunAsync(ConnectionDelegate next, ConnectionContext context)
    {
        // The users are loaded before the gateway accepts its first connection, or soon after.
        await callers.Known.WaitAsync(LoginTime).ConfigureAwait(false);
        using CancellationTokenSource deadline = new(LoginTime);
        bool? isLogin = await LoginFrame.IsLoginAsync(context.Transport.Input, deadline.Token).ConfigureAwait(false);
        if (isLogin is true && !await LogInAsync(context, deadline.Token).ConfigureAwait(false))
            return;
        try
        {
            if (callers.TryAdd(context))
                await (orleans.CanParseMessages ? RunOpenAsync(next, context, deadline.Token) : next(context)).ConfigureAwait(false);
            else if (isLogin is not null && orleans.UsersObstacle is { } obstacle)
                await RefuseAsync(context, "", obstacle).ConfigureAwait(false);
            else if (isLogin is not null)
                await RunGuardedAsync(next, context, deadline.Token).ConfigureAwait(false);
        }
        finally
        {
            callers.Remove(context);
        }
    }

    /// <summary>Verifies the credentials and sends the response.</summary>
    /// <returns>False if the login was rejected.</returns>
    private async Task<bool> LogInAsync(ConnectionContext context, CancellationToken cancellation)
    {
        if (await LoginFrame.TryReadIntroductionAsync(context.Transport.Input, cancellation).ConfigureAwait(false) is var (silo, expected))
        {
            LoginAnswer answer = IsThisSilo(silo, expected) ? LoginAnswer.Welcome : LoginAnswer.Refused;
            if (!await AnswerAsync(context, answer, "").ConfigureAwait(false))
                return false;
        }

        (string name, string password) = await LoginFrame.ReadLoginAsync(context.Transport.Input, cancellation).ConfigureAwait(false);
        if (!callers.Users.HasUsers)
            return await AnswerAsync(context, LoginAnswer.Welcome, "").ConfigureAwait(false);
        if (orleans.UsersObstacle is { } obstacle)
            return await RefuseAsync(context, "", obstacle).ConfigureAwait(false);
        Verdict verdict = await credentials.VerifyAsync(context, name, password, cancellation).ConfigureAwait(false);
        return verdict.Login is { } login
            ? await WelcomeAsync(context, login).ConfigureAwait(false)
            : await AnswerAsync(context, verdict.Answer, verdict.Reason).ConfigureAwait(false);
    }

    /// <summary>A client that has learned an address sends its credentials only if it leads to the silo that it expects.</summary>
    private bool IsThisSilo(string silo, ClusterIdentity expected)
    {
        ClusterIdentity own = cluster.GetIdentity();
        return silo == local.SiloAddress.ToParsableString() && own.ClusterId == expected.ClusterId && !own.ConflictsWith(expected);
    }

    /// <summary>Accepts a login unless the user has reached the connection limit.</summary>
    private async Task<bool> WelcomeAsync(ConnectionContext context, Login login)
    {
        if (limits.BoundsConnections && limits.RefuseConnection(callers.CountOf(login.User.Name) + 1) is { } full)
        {
            audit.Refused(login.User.Name, context.RemoteEndPoint, full);
            return await AnswerAsync(context, LoginAnswer.Later, full).ConfigureAwait(false);
        }

        context.Features.Set(login);
        return await AnswerAsync(context, LoginAnswer.Welcome, "").ConfigureAwait(false);
    }

    /// <summary>Runs a connection to a cluster without users. The later handlers judge one that does not start like an Orleans client's.</summary>
    private async Task RunOpenAsync(ConnectionDelegate next, ConnectionContext context, CancellationToken cancellation)
    {
        (string? client, int length) = await Handshake.IsNextAsync(context.Transport.Input, cancellation).ConfigureAwait(false)
            ? ("", 0)
            : await ClientPreamble.PeekAsync(context.Transport.Input, handshakes, cancellation).ConfigureAwait(false);
        if (client is not null)
            await (length == 0 ? next(context) : RunOrleansAsync(next, context, length, guard: null)).ConfigureAwait(false);
    }

    private async Task RunGuardedAsync(ConnectionDelegate next, ConnectionContext context, CancellationToken cancellation)
    {
        if ((context.Features.Get<Login>() ?? credentials.FromCertificate(context)) is not { } login)
        {
            await RefuseAsync(context, "", "the cluster requires authentication, and this client has not logged in or presented a certificate that names a user").ConfigureAwait(false);
            return;
        }

        IDuplexPipe transport = context.Transport;
        if (await Handshake.IsNextAsync(transport.Input, cancellation).ConfigureAwait(false))
        {
            await RunBundlesAsync(next, context, login).ConfigureAwait(false);
            return;
        }

        (string? client, int length) = await ClientPreamble.PeekAsync(transport.Input, handshakes, cancellation).ConfigureAwait(false);
        if (client is null)
            return;

        if (client.Length == 0)
        {
            audit.Refused(login.User.Name, context.RemoteEndPoint, "the client ID is not valid");
            return;
        }

        // Orleans delivers replies by client ID, so an ID must belong to one user. Register first, then ask: of two users who connect with
        // the same ID at the same time, at least one is refused.
        if (!callers.TryAdd(context, login, client, out Caller? caller)
            || (await directory.AskOtherSilosAsync(client).ConfigureAwait(false)).Users.Any(user => user != login.User.Name))
        {
            audit.Refused(login.User.Name, context.RemoteEndPoint, "the client ID belongs to another user, or the user was removed or has a new password");
            return;
        }

        audit.LoggedIn(login.User.Name, context.RemoteEndPoint, login.Means);
        FrameGuard guard = new(caller, rules, why => audit.Refused(login.User.Name, context.RemoteEndPoint, why));
        await RunOrleansAsync(next, context, length, guard).ConfigureAwait(false);
    }

    private async Task RunOrleansAsync(ConnectionDelegate next, ConnectionContext context, int handshakeBytes, FrameGuard? guard)
    {
        IDuplexPipe transport = context.Transport;
        context.Transport = new DuplexPipe(new GatewayReader(transport.Input, handshakeBytes, local.GatewayAddress, guard), transport.Output);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            context.Transport = transport;
        }
    }

    /// <summary>Runs a bundle connection. Its frames carry no sender, so it gets a unique client ID.</summary>
    private async Task RunBundlesAsync(ConnectionDelegate next, ConnectionContext context, Login login)
    {
        if (!callers.TryAdd(context, login, $"bundles-{Guid.NewGuid():N}", out Caller? caller))
        {
            audit.Refused(login.User.Name, context.RemoteEndPoint, "the user was removed or has a new password");
            return;
        }

        audit.LoggedIn(login.User.Name, context.RemoteEndPoint, login.Means);
        context.Features.Set(caller);
        await next(context).ConfigureAwait(false);
    }

    private async Task<bool> RefuseAsync(ConnectionContext context, string name, string why)
    {
        audit.Refused(name, context.RemoteEndPoint, why);
        return await AnswerAsync(context, LoginAnswer.Refused, why).ConfigureAwait(false);
    }

    private static async Task<bool> AnswerAsync(ConnectionContext context, LoginAnswer answer, string text)
    {
        await context.Transport.Output.WriteAsync(LoginFrame.Answer(answer, text)).ConfigureAwait(false);
        if (answer == LoginAnswer.Welcome)
            return true;
        await RefusedClients.SendAllAsync(context).ConfigureAwait(false);
        return false;
    }
}
