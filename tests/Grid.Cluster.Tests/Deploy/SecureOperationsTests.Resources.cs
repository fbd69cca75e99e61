using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <content>Certificates that expire and limits that fill up.</content>
public sealed partial class SecureOperationsTests
{
    /// <summary>The metrics of alerts that a cluster without certificates and keyspace limits lacks.</summary>
    internal static string[] RuledMetrics { get; } =
        ["grid_certificate_time_to_expiry_seconds", "grid_certificate_time_to_renewal_seconds", "grid_keyspace_utilization"];

    [Fact]
    public async Task An_ending_certificate_and_a_full_keyspace_reach_the_doctor_the_admin_page_and_the_metrics()
    {
        string[] warnings = ["at silo 127.0.0.2 expires at", "Keyspace 'tight' uses 9 of 10 entries", "certificateExpiresAt"];
        for (int key = 0; key < 9; key++)
            await Secure.Admin.Grid.GetKeyspace<int, int>("tight").SetAsync(key, 1, cancellationToken: Token);
        await Secure.Admin.Grid.ConfigureKeyspaceAsync("tight", new KeyspaceSettings { EntriesMax = 10 }, Token);
        string file = Path.Combine(Secure.DirectoryOf(1), "silo.crt");
        string valid = await File.ReadAllTextAsync(file, Token);
        await File.WriteAllTextAsync(file, SignAsEnding(valid), Token);
        using HttpClient http = new(new SocketsHttpHandler { SslOptions = TlsOptions(), UseProxy = false });
        http.BaseAddress = Secure.HttpAddressOf(1);
        string adminToken = await File.ReadAllTextAsync(Path.Combine(Secure.AdminDirectory, "token"), Token);
        http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", adminToken.Trim());

        await Until.AnswersAsync("the admin page warns", async () => warnings.All((await ReadOverviewAsync()).Contains));
        CommandOutcome doctor = (await Secure.RunAsync("doctor")).Expect(ExitCode.No);
        Assert.All(warnings[..2], warning => Assert.Contains(warning, doctor.Output, StringComparison.Ordinal));
        string metrics = await http.GetStringAsync("/metrics", Token);
        Assert.All(RuledMetrics, metric => Assert.Contains($"\n{metric}{{", metrics, StringComparison.Ordinal));
        Assert.Matches("""grid_certificate_time_to_renewal_seconds\{.*grid_certificate_role="silo".*\} -""", metrics);
        Assert.Matches("""grid_silo_utilization\{.*grid_resource="resp_connections".*\}""", metrics);

        await File.WriteAllTextAsync(file, valid, Token);
        await Secure.Admin.Grid.ConfigureKeyspaceAsync("tight", null, Token);
        await Until.AnswersAsync("the warnings are gone", async () => !warnings[..2].Any((await ReadOverviewAsync()).Contains));

        async Task<string> ReadOverviewAsync() =>
            (await http.GetStringAsync("/api/overview", Token)).Replace(@"\u0027", "'", StringComparison.Ordinal);
    }

    /// <summary>Signs a certificate again, so that it is a year old and expires in a day.</summary>
    private string SignAsEnding(string pem)
    {
        using X509Certificate2 current = X509Certificate2.CreateFromPem(pem);
        using ECDsa key = ECDsa.Create();
        key.ImportFromPem(File.ReadAllText(CertificateFile("ca.key")));
        CertificateRequest request = new(current.SubjectName, current.PublicKey, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in current.Extensions)
            request.CertificateExtensions.Add(extension);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 ending =
            request.Create(current.IssuerName, X509SignatureGenerator.CreateForECDsa(key), now.AddYears(-1), now.AddDays(1), [1]);
        return ending.ExportCertificatePem();
    }
}
