using Grid.Client.Security;

namespace Grid.Silo.Resources;

/// <summary>A certificate that connections of a silo depend on.</summary>
/// <param name="Role">One of the constants, which metrics also use.</param>
/// <param name="Lifetime">The subject and the validity period.</param>
internal sealed record UsedCertificate(string Role, CertificateLifetime Lifetime)
{
    public const string SiloRole = "silo";
    public const string AuthorityRole = "authority";
    public const string ClientRole = "client";
    public const string LinkRole = "link";
}
