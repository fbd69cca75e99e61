using System.Net.Security;
using Grid.Client.Security;
using Grid.Commands.Transactions;
using Grid.Resp.Sessions;
using Grid.Security;
using Microsoft.AspNetCore.Connections;

namespace Grid.Resp.Port;

/// <summary>Registers the connections of the RESP port for their users, under the same rules and limits as those of the gateway.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class RespLogin(Credentials credentials, ServiceTokens tokens, Callers callers, ClientLimits limits, PendingConnections pending, AuditLog audit)
{
    /// <summary>The user of a client that sends only a password.</summary>
    private const string DefaultUser = "default";
    private const string WrongPassword = "WRONGPASS invalid username-password pair or user is disabled.";

    private static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns whether a client uses TLS without a certificate. Only a login can give it access.</summary>
    public static bool LacksCertificate(ConnectionContext context) => context.Features.Get<SslStream>() is { RemoteCertificate: null };

    /// <summary>Registers a new connection if it needs no login, and otherwise gives it a deadline for one.</summary>
    /// <returns>The user that its certificate names, or an empty string.</returns>
    /// <exception cref="CommandException">The connection exceeds a limit, or cannot be authenticated.</exception>
    public async Task<string> AdmitAsync(ConnectionContext context)
    {
        await callers.Known.WaitAsync(LoginTimeout).ConfigureAwait(false);
        if (LacksCertificate(context))
        {
            DemandUsers(context);
        }
        else if (callers.TryAdd(context))
        {
            CheckLimit(context);
            pending.Remove(context);
            return "";
        }

        if (credentials.FromCertificate(context) is { } login)
            return Register(context, login);
        _ = CloseIfAnonymousAsync(context);
        return "";
    }

    /// <inheritdoc cref="IRespPeer.LogInAsync"/>
    public async Task<string> LogInAsync(ConnectionContext context, string? name, string secret)
    {
        bool requiresUsers = LacksCertificate(context);
        if (requiresUsers)
            DemandUsers(context);
        if (!callers.Users.HasUsers)
        {
            return name == DefaultUser ? "" : throw new CommandException(name is not null
                ? WrongPassword
                : "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?");
        }

        bool isToken = name is null or DefaultUser && tokens.IsOn && callers.Users.Find(DefaultUser) is null;
        using CancellationTokenSource deadline = new(LoginTimeout);
        Verdict verdict = await credentials.VerifyAsync(context, isToken ? "" : name ?? DefaultUser, secret, deadline.Token).ConfigureAwait(false);
        return verdict.Answer switch
        {
            LoginAnswer.Welcome => Register(context, verdict.Login! with { RequiresUsers = requiresUsers }),
            LoginAnswer.Later => throw new CommandException($"TRYAGAIN Cannot log in now: {verdict.Reason}"),
            _ => throw new CommandException($"{WrongPassword} Reason: {verdict.Reason}."),
        };
    }

    /// <summary>Unregisters a closed connection.</summary>
    public void Remove(ConnectionContext context) => callers.Remove(context);

    private string Register(ConnectionContext context, Login login)
    {
        string name = login.User.Name;
        if (callers.UserOf(context) != name && limits.BoundsConnections)
            Check(context, name, callers.CountOf(name) + 1);
        callers.Remove(context);
        if (!callers.TryAdd(context, login, $"resp-{Guid.NewGuid():N}", out _))
        {
            // The connection is no longer registered for its previous user, so a later change of that user would not close it.
            audit.Refused(name, context.RemoteEndPoint, "the user was removed or has a new password");
            context.Abort();
            throw new CommandException(WrongPassword);
        }

        // The connection may have closed, and have been unregistered, while the password was checked.
        if (context.ConnectionClosed.IsCancellationRequested)
            callers.Remove(context);
        pending.Remove(context);
        audit.LoggedIn(name, context.RemoteEndPoint, login.Means);
        return name;
    }

    private void DemandUsers(ConnectionContext context)
    {
        const string Reason = "the cluster has no users, so a client certificate is required despite Grid:RespRequireClientCertificate";
        if (callers.Users.HasUsers)
            return;
        audit.Refused("", context.RemoteEndPoint, Reason);
        throw new CommandException($"DENIED Cannot log in: {Reason}. Add a user with 'grid user add'.");
    }

    private void CheckLimit(ConnectionContext context)
    {
        if (limits.BoundsConnections)
            Check(context, "", callers.CountLike(context, out _));
    }

    private void Check(ConnectionContext context, string user, int connections)
    {
        if (limits.RefuseConnection(connections) is not { } reason)
            return;
        audit.Refused(user, context.RemoteEndPoint, reason);
        throw new CommandException($"ERR max number of clients reached: {reason}");
    }

    private async Task CloseIfAnonymousAsync(ConnectionContext context)
    {
        CancellationToken closed = context.ConnectionClosed;
        await Task.Delay(LoginTimeout, closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (closed.IsCancellationRequested || callers.UserOf(context).Length > 0)
            return;
        audit.Refused("", context.RemoteEndPoint, $"the client did not log in within {LoginTimeout.TotalSeconds} s");
        context.Abort();
    }
}
