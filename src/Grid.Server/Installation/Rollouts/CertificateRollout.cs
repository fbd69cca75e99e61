using System.Security.Cryptography.X509Certificates;
using Grid.Client.Contracts.Operator;
using Grid.Server.Certificates;

namespace Grid.Server.Installation.Rollouts;

/// <summary><c>grid cluster renew</c>: renews the certificates that <c>grid init</c> issued. Silos load them without a restart.</summary>
internal sealed class CertificateRollout(Rollout rollout)
{
    private const string Silo = "silo";
    private const string SiloFile = "silo.crt";

    private readonly CertificateDirectory _authority = new(rollout.Cluster.PathOf(ClusterFiles.Certificates), rollout.Time);

    public async Task RunAsync(int days)
    {
        ClusterDirectory cluster = rollout.Cluster;
        bool hasExpired = false;
        foreach (PlannedSilo silo in cluster.Silos)
            hasExpired |= await InspectAsync(silo) <= rollout.Time.GetUtcNow();

        string[] clients = cluster.Manifest.Backup is null ? [ClusterFiles.Administrator] : [ClusterFiles.Administrator, BackupService.Name];
        foreach (string client in clients)
            NewFiles.Replace(cluster.PathOf(client, $"{client}.crt"), File.ReadAllText(_authority.Renew(client, days)));
        string renewed = File.ReadAllText(_authority.Renew(Silo, days));
        DateTimeOffset expiry = ExpiryOf(renewed);
        foreach (PlannedSilo silo in cluster.Silos)
        {
            NewFiles.Replace(Path.Combine(silo.Folder, SiloFile), renewed);
            await rollout.HostOf(silo).WriteAsync(SiloFile, renewed);

            // After an expiry, the cluster cannot respond until the other silos have their certificates too.
            if (!hasExpired)
                await ConfirmAsync(silo, expiry);
        }

        foreach (PlannedSilo silo in hasExpired ? cluster.Silos : [])
            await ConfirmAsync(silo, expiry);
        if (cluster.Runner == SiloRunner.Application)
        {
            string file = cluster.PathOf(ClusterFiles.ApplicationCertificates, SiloFile);
            NewFiles.Replace(file, renewed);
            rollout.Report($"Copy {file} to every instance of the application. They need no restart.");
        }

        ReportOthers([Silo, "ca", .. clients]);
    }

    private static DateTimeOffset ExpiryOf(string pem)
    {
        using X509Certificate2 certificate = X509Certificate2.CreateFromPem(pem);
        return certificate.NotAfter;
    }

    /// <summary>Returns the expiry of a silo's certificate, and checks that the renewed one will match its key.</summary>
    private async Task<DateTimeOffset> InspectAsync(PlannedSilo silo)
    {
        using X509Certificate2 issued = X509Certificate2.CreateFromPem(File.ReadAllText(Path.Combine(_authority.Location, SiloFile)));
        using X509Certificate2? installed =
            await rollout.HostOf(silo).ReadAsync(SiloFile) is { } pem ? X509Certificate2.CreateFromPem(pem) : null;
        if (installed is null || installed.Issuer != issued.Issuer || installed.GetPublicKeyString() != issued.GetPublicKeyString())
            throw new CommandException(ExitCode.Usage, $"{silo.Host} does not use the certificate in {_authority.Location}.");
        return installed.NotAfter;
    }

    private async Task ConfirmAsync(PlannedSilo silo, DateTimeOffset expiry)
    {
        await rollout.WaitAsync(silo, status => RolloutHealth.CheckSilos(status, [silo.Name]) ?? CheckLoaded(status));
        rollout.Report(silo, $"the certificate is valid until {expiry:u}.");

        string? CheckLoaded(ClusterStatus status) => RolloutHealth.Find(status, silo.Name)?.CertificateExpiresAt is { } used && used != expiry
            ? $"{silo.Name} still uses a certificate or an authority that expires at {used:u}"
            : null;
    }

    private void ReportOthers(string[] renewed)
    {
        foreach (string file in Directory.GetFiles(_authority.Location, "*.crt").Order(StringComparer.Ordinal))
        {
            if (!renewed.Contains(Path.GetFileNameWithoutExtension(file)))
            {
                rollout.Report($"{Path.GetFileName(file)} expires at {ExpiryOf(File.ReadAllText(file)):u}. If an application uses it, " +
                    "renew it with 'grid certificate issue --renew'.");
            }
        }
    }
}
