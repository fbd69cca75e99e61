using System.Net;
using Grid.Client;
using Grid.Client.Security;
using Grid.Server.Configuration;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks for unencrypted connections and for unsuitable or expiring certificates.</summary>
internal static class SecurityChecks
{
    public static void Check(ServerSettings settings, Findings findings)
    {
        GridSecurityOptions security = settings.Security;
        if (settings.Exposure is { } exposure)
            findings.Warn("security.open", exposure,
                "See src/docs/operating/security.md, which also covers enabling encryption on a running cluster.");
        else if (security.Certificate.Length == 0 && !IPAddress.IsLoopback(settings.Address))
            findings.Note("security.open",
                $"Silo:Address is {settings.Address} and connections are not encrypted, which Security:AllowInsecure permits.",
                "Restrict access to the ports to silos and your own services (deploy/README.md#security).");
        if (security.Certificate.Length == 0)
            return;
        if (security.Encryption != GridEncryption.Required)
            findings.Warn("security.mixed", $"Security:Encryption is {security.Encryption}, so unencrypted connections are also accepted.",
                security.Encryption == GridEncryption.Accepted
                    ? "When all silos have this value, set it to Used."
                    : "When all silos have this value and all clients have certificates, remove the setting.");
        ClusterCertificates certificates = ClusterCertificates.Read(security);
        if (!settings.IsClient && certificates.Fault(isSilo: true, security.Name) is { } fault)
            findings.Warn("security.certificate", $"Other silos would reject a silo that uses Security:Certificate: {fault}.",
                "Obtain a silo certificate. This one may still be suitable for a client.");
        if (certificates.Ending is { } ending)
            findings.Warn("security.ending",
                $"The certificate '{ending.Subject}' expires at {ending.Until:u} and has less than a fifth of its lifetime left.",
                "Renew the certificate files. Silos reload them without a restart.");
    }
}
