using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grid.Client.Security;
using Grid.Security.Users;
using Microsoft.AspNetCore.Connections;

namespace Grid.Security;

/// <summary>A verified user, and whether it presented a password, a token or a certificate.</summary>
internal sealed record Login(KnownUser User, string Means)
{
    /// <summary>The hash of the password that the client presented, or null if it used other means.</summary>
    public string? PasswordHash { get; init; }

    /// <summary>Whether the client presented no certificate, so that it must lose its access with the cluster's last user.</summary>
    public bool RequiresUsers { get; init; }

    /// <summary>Returns whether the user still exists and still has the presented password.</summary>
    public bool IsValidIn(UserTable users) =>
        users.Find(User.Name) is { } user && (PasswordHash is null || user.Passwords.Contains(PasswordHash));
}

/// <summary>The result of checking credentials: a login, or the reason why there is none.</summary>
internal sealed record Verdict(LoginAnswer Answer, Login? Login, string Reason);

/// <summary>Verifies the credentials that a client presents on any port, and logs rejections. Thread-safe.</summary>
internal sealed class Credentials(Callers callers, PasswordChecks passwords, ServiceTokens tokens, ClusterSecurity security, AuditLog audit)
{
    /// <summary>Verifies a password or, if the name is empty, a service token.</summary>
    public async Task<Verdict> VerifyAsync(ConnectionContext context, string name, string secret, CancellationToken cancellation)
    {
        if (!security.MaySendPassword(context))
            return Refuse(context, name, "the password was sent without encryption");
        if (name.Length == 0)
            return await VerifyTokenAsync(context, secret, cancellation).ConfigureAwait(false);
        KnownUser? user = callers.Users.Find(name);
        switch (await passwords.MatchAsync(name, user, secret, context.RemoteEndPoint).ConfigureAwait(false))
        {
            case (LoginAnswer.Welcome, var hash):
                return new Verdict(LoginAnswer.Welcome, new Login(user!, "password") { PasswordHash = hash }, "");
            case (LoginAnswer.Refused, _):
                return Refuse(context, name, "the user name or password is incorrect");
            default:
                audit.Refused(name, context.RemoteEndPoint, "too many login attempts for this user from this address");
                return new Verdict(LoginAnswer.Later, null, "too many login attempts");
        }
    }

    /// <summary>Returns the user that the client's certificate names, or null.</summary>
    public Login? FromCertificate(ConnectionContext context) =>
        context.Features.Get<SslStream>()?.RemoteCertificate is X509Certificate2 certificate
        && CertificateNames.Of(certificate).Select(callers.Users.Find).FirstOrDefault(static user => user is not null) is { } user
            ? new Login(user, "certificate")
            : null;

    private async Task<Verdict> VerifyTokenAsync(ConnectionContext context, string token, CancellationToken cancellation)
    {
        if (await tokens.JudgeAsync(token, cancellation).ConfigureAwait(false) is not { } verdict)
            return new Verdict(LoginAnswer.Later, null, "the token signing keys cannot be loaded; see the silo's log");
        if (verdict.Refusal is { } refusal)
            return Refuse(context, verdict.Subject, $"the token was rejected: {refusal}");
        return callers.Users.Find(verdict.Subject) is { } user
            ? new Verdict(LoginAnswer.Welcome, new Login(user, "token"), "")
            : Refuse(context, verdict.Subject, $"the token is valid, but there is no user '{verdict.Subject}'");
    }

    private Verdict Refuse(ConnectionContext context, string name, string reason)
    {
        audit.Refused(name, context.RemoteEndPoint, reason);
        return new Verdict(LoginAnswer.Refused, null, reason);
    }
}
