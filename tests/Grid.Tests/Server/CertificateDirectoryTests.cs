using Grid.Client;
using Grid.Client.Security;
using Grid.Security;
using Grid.Server;
using Grid.Server.Certificates;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>The files that <c>grid certificate</c> writes.</summary>
public sealed class CertificateDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-certificate-");
    private readonly CertificateDirectory _directory;

    public CertificateDirectoryTests()
    {
        _directory = new CertificateDirectory(Path.Combine(_home.FullName, "new"), TimeProvider.System);
        _directory.Initialize(["grid.example.com", "10.0.0.7"], days: 30);
    }

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void One_setting_is_enough_and_a_client_cannot_be_a_silo()
    {
        ClusterCertificates silo = Read("silo");
        Assert.Null(silo.Fault(isSilo: true, CertificateDirectory.SiloName));
        string[] hosts = ["grid.example.com", "10.0.0.7", "localhost", "127.0.0.1"];
        Assert.All(hosts, host => Assert.True(silo.Own.MatchesHostname(host)));
        _directory.Issue("shop", isSilo: false, [], CertificateDirectory.MaxDays);
        foreach (string name in new[] { "client", "shop" })
        {
            Assert.Null(silo.Anchors.Refusal(Read(name).Own, [], CertificateUse.Client, ""));
            Assert.NotNull(Read(name).Fault(isSilo: true, ""));
            Assert.Contains(name, CertificateNames.Of(Read(name).Own));
        }

        if (!OperatingSystem.IsWindows())
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(_directory.Location, "ca.key")));
    }

    [Fact]
    public void A_renewal_keeps_the_key_and_the_names()
    {
        ClusterCertificates before = Read("silo");
        _directory.Renew("silo", days: 60);
        ClusterCertificates after = Read("silo");
        Assert.Null(after.Fault(isSilo: true, "grid.example.com"));
        Assert.Equal(before.Own.GetPublicKey(), after.Own.GetPublicKey());
        Assert.True(after.Until > before.Until);
    }

    [Fact]
    public void Bad_input_changes_no_file()
    {
        string[] before = Files();
        (int ExitCode, Action Attempt)[] cases =
        [
            (ExitCode.Failed, () => _directory.Initialize([], 30)),
            (ExitCode.Failed, () => _directory.Issue("client", isSilo: false, [], 30)),
            (ExitCode.Failed, () => _directory.Renew("missing", 30)),
            (ExitCode.Failed, () => new CertificateDirectory(_home.FullName, TimeProvider.System).Issue("shop", isSilo: false, [], 30)),
            (ExitCode.Usage, () => _directory.Renew("CA", 30)),
            (ExitCode.Usage, () => _directory.Issue("../shop", isSilo: false, [], 30)),
            (ExitCode.Usage, () => _directory.Issue("shop", isSilo: false, [], 0)),
            (ExitCode.Usage, () => _directory.Issue("second", isSilo: true, ["host:8080"], 30)),
        ];
        Assert.All(cases, static one => Assert.Equal(one.ExitCode, Assert.Throws<CommandException>(one.Attempt).ExitCode));
        Assert.Equal(before, Files());
    }

    private string[] Files() =>
        [.. _home.EnumerateFiles("*", SearchOption.AllDirectories).Select(static file => $"{file.Name} {File.ReadAllText(file.FullName)}").Order(StringComparer.Ordinal)];

    private ClusterCertificates Read(string name) =>
        ClusterCertificates.Read(new GridSecurityOptions { Certificate = Path.Combine(_directory.Location, $"{name}.crt") });
}
