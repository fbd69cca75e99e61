using System.Globalization;
using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Resources;

/// <summary>Pure functions that derive the warnings about resources, with the thresholds of the alerts.</summary>
internal static class ResourceRules
{
    public static IEnumerable<ResourceWarning> Check(string silo, IEnumerable<UsedCertificate> certificates, DateTime now) =>
        from certificate in certificates
        let lifetime = certificate.Lifetime
        where now > lifetime.RenewBy
        let hasExpired = now > lifetime.Until
        select new ResourceWarning(
            "security.ending",
            IsError: hasExpired && certificate.Role != UsedCertificate.ClientRole,
            $"The {certificate.Role} certificate '{lifetime.Subject}' at silo {silo} {(hasExpired ? "expired" : "expires")} at " +
                $"{lifetime.Until:u}.",
            RemedyFor(certificate.Role));

    /// <param name="owner">The subject of the message, such as <c>Silo a</c>.</param>
    /// <param name="capacities">The owner's resources.</param>
    public static IEnumerable<ResourceWarning> Check(string owner, IEnumerable<Capacity> capacities) =>
        from capacity in capacities
        where capacity.IsNearlyFull
        select new ResourceWarning(
            $"{capacity.Resource.Name}.full",
            IsError: false,
            string.Create(CultureInfo.InvariantCulture, $"{owner} uses {capacity.Used:N0} of {capacity.Limit:N0} {capacity.Resource.Unit}."),
            capacity.Resource.Remedy);

    public static IEnumerable<ResourceWarning> Check(LimitedKeyspace keyspace) => Check($"Keyspace '{keyspace.Name}'", Capacity.Of(keyspace));

    private static string RemedyFor(string role) => role switch
    {
        UsedCertificate.AuthorityRole => "Replace the certificate authority (src/docs/operating/security.md).",
        UsedCertificate.LinkRole => "Replace the link's credential files, or repeat 'grid follow' with a renewed certificate.",
        _ => $"Renew it, for example with 'grid certificate issue --renew', and replace the {role}'s file. No restart is needed.",
    };
}
