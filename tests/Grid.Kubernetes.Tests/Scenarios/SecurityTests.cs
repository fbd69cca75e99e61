using System.Security.Cryptography.X509Certificates;
using Grid.Kubernetes.Tests.Agent;
using Grid.Kubernetes.Tests.Measurement;
using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

public sealed class SecurityTests(Installation installation) : Scenario(installation)
{
    private const string Password = "a password for this test";
    private const string Status = "grid status --gateway grid.grid:30000 --timeout 3";

    [Fact]
    public async Task Enable_TLS_on_a_running_cluster()
    {
        string[] commands = Guide.Read("Encryption", 5);
        await InstallAsync(ShortPreStop, commands[..2]);
        await RollingUpdateAsync("Enable TLS: Accepted", commands[2]);
        await RollingUpdateAsync("Enable TLS: Used", commands[3]);
        UseClientCertificate();
        await RollingUpdateAsync("Enable TLS: Required", commands[4]);
        Assert.NotEqual(0, (await Shell.TryRunAsync(Status)).ExitCode);
    }

    [Fact]
    public async Task Renew_the_certificate_and_add_users()
    {
        await InstallAsync($"{ShortPreStop} --set tls.enabled=true", Guide.Read("Encryption", 5)[..2]);
        UseClientCertificate();
        Container[] before = Containers();
        string first = IssuedThumbprint();
        await UnderLoadAsync("Renew the certificate", Disruption.Planned, 3, async _ =>
        {
            await Shell.RunAsync(Guide.Read("Renew the certificate", 2));
            foreach (Container silo in before)
                await Wait.UntilAsync(
                    "the silo serves the new certificate", async () => await ServedThumbprintAsync(silo) == IssuedThumbprint() ? null : "");
        });
        Assert.NotEqual(first, IssuedThumbprint());
        Assert.Equal(before, Containers());

        string[] commands = Guide.Read("Users", 2);
        (ClientSettings["Security:User"], ClientSettings["Security:UserPassword"]) = ("anna", Password);
        await UnderLoadAsync(
            "Add the first user", Disruption.Reconnect, 3, _ => Shell.RunAsync($"{{ {commands[0]}; }} <<<'{Password}'", commands[1]));

        const string withCertificate = "GRID__Security__Certificate=certificates/client.crt";
        Assert.NotEqual(0, (await Shell.TryRunAsync($"{withCertificate} {Status}")).ExitCode);
        await Shell.RunAsync(
            $"{withCertificate} GRID__Security__User=anna GRID__Security__UserPassword='{Password}' "
                + "grid user add grid-silos '*=view,export' --certificate --gateway grid.grid:30000",
            "helm -n grid test grid --logs");
        await Shell.RunAsync(Guide.Read("Backup", 4));
    }

    private static async Task<string> ServedThumbprintAsync(Container silo)
    {
        string chain =
            await silo.RunInNetworkAsync("curl", "-fsSk", "-o", "/dev/null", "-w", "%{certs}", "https://localhost:8080/healthz/live");
        using X509Certificate2 certificate = X509Certificate2.CreateFromPem(chain);
        return certificate.Thumbprint;
    }

    private string IssuedThumbprint()
    {
        using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile($"{Shell.Folder}/certificates/silo.crt");
        return certificate.Thumbprint;
    }

    private void UseClientCertificate() => ClientSettings["Security:Certificate"] = $"{Shell.Folder}/certificates/client.crt";
}
