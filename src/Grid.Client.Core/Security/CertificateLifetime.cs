using System.Security.Cryptography.X509Certificates;

namespace Grid.Client.Security;

/// <summary>The period in which a certificate is valid, in UTC.</summary>
internal sealed record CertificateLifetime(string Subject, DateTime From, DateTime Until)
{
    /// <summary>The final fraction of a lifetime, in which renewal is overdue.</summary>
    private const double LastPart = 0.2;

    /// <summary>The time after which renewal is overdue.</summary>
    public DateTime RenewBy => Until - ((Until - From) * LastPart);

    /// <summary>Whether renewal is overdue.</summary>
    public bool IsEnding => DateTime.UtcNow > RenewBy;

    /// <summary>Returns the lifetime of a certificate.</summary>
    public static CertificateLifetime Of(X509Certificate2 certificate) =>
        new(certificate.Subject, certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime());
}
