using System.Net;
using Grid.Security.Users;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Grid.Server.Installation;
using Grid.Silo;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the arguments and the files of <c>grid init</c>.</summary>
public sealed class InitTests : IDisposable
{
    private const string Addresses = "192.0.2.1 192.0.2.2 192.0.2.3";
    private const UnixFileMode OthersCanRead = UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private static readonly ClusterPorts Ports = new(11111, 30000, 8080);

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-init-");

    private string Output => Path.Combine(_home.FullName, "new cluster");

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData("a b", "at least 3 hosts")]
    [InlineData("a b A.", "a is listed more than once")]
    [InlineData("localhost 127.0.0.1 127.0.0.2", "are both 127.0.0.1")]
    [InlineData("a b 127.0.0.1", "cannot reach 127.0.0.1")]
    [InlineData("a b c:11111", "without a scheme or port")]
    [InlineData("a b https://c", "without a scheme or port")]
    [InlineData("a b root@c", "has a user name")]
    [InlineData("a b c;d", "is not a DNS name")]
    [InlineData("a b ../c", "is not a DNS name")]
    [InlineData("a b 10.0.0.256", "is not a DNS name")]
    [InlineData("a b 10.0.1", "not the complete IP address")]
    [InlineData("a b 0.0.0.0", "not the complete IP address")]
    [InlineData("a b c --embeded", "not an option")]
    public void A_wrong_host_is_explained(string hosts, string expected)
    {
        CommandException refused = Assert.Throws<CommandException>(() => Plan(hosts));

        Assert.Equal(ExitCode.Usage, refused.ExitCode);
        Assert.Contains(expected, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Wrong_ports_and_service_names_are_explained()
    {
        Assert.Contains("both select port 8082", Refusal(() => Plan("127.0.0.1 127.0.0.2 127.0.0.3", ports: Ports with { Gateway = 8082 })));
        Assert.Contains("must be 1 to 65535", Refusal(() => Plan(Addresses, ports: Ports with { Silo = 0 })));
        Assert.Contains("Compose service", Refusal(() => Plan(Addresses, SiloRunner.Compose)));
    }

    [Fact]
    public void Wrong_shards_zones_and_backup_locations_are_explained()
    {
        Assert.Contains("1 to 4096", Refusal(() => Plan(Addresses).With(0, null, null)));
        Assert.Contains("one zone for each", Refusal(() => Plan(Addresses).With(null, "a,b", null)));
        Assert.Contains("both select port 8080", Refusal(() => Plan(Addresses).With(null, null, new PlannedBackup("/backups", 8080))));
        foreach (string location in (string[])["", "backups", "ftp://host", "s3://", "/my backups"])
            Refusal(() => BackupService.Validate(location, 9464, SiloRunner.Systemd));
    }

    [Fact]
    public void The_manifest_of_version_0_5_stays_readable()
    {
        File.WriteAllText(Path.Combine(_home.FullName, "cluster.json"), """
            {
              "Runner": "Systemd", "Program": "/opt/tool", "FirstHttpPort": 8080,
              "Backup": { "Location": "/backups", "MetricsPort": 9464, "Host": "host1", "Retain": "30d" }
            }
            """);

        PlannedBackup backup = new("/backups", 9464) { Host = "host1", Retain = "30d" };
        Assert.Equal(new ClusterManifest(SiloRunner.Systemd, "/opt/tool", 8080) { Backup = backup }, ClusterManifest.Read(_home.FullName, []));
    }

    [Fact]
    public void Hosts_are_accepted_as_people_type_them()
    {
        ClusterPlan plan = Plan("DB1.example., db2,[FD00:0::3]\r\n");

        Assert.Equal("db1.example:1,db2:1,[fd00::3]:1", plan.ListWith(1));
        Assert.Equal((SiloRunner.Systemd, 2), (plan.Runner, plan.Warnings.Count));
        Assert.Equal(SiloRunner.Script, Plan("localhost 127.0.0.2 127.0.0.3").Runner);
    }

    [Fact]
    public void Every_silo_has_valid_production_settings_and_only_the_owner_can_read_secrets()
    {
        PlannedBackup backup = BackupService.Validate("s3://bucket/grid", 9464, SiloRunner.Systemd);
        string root = ClusterFiles.Write(Plan(Addresses, ports: Ports with { Resp = 6379 }).With(30, "z1, z2,z3", backup), Output);

        string password = File.ReadAllText(Path.Combine(root, "admin", "password")).Trim();
        foreach (string host in Addresses.Split(' '))
        {
            ServerSettings silo = ServerSettings.Read(Load(Path.Combine(root, "silos", host)), startsSilo: true);
            Assert.Empty(silo.Warnings);
            Assert.Null(silo.SiloFault);
            Assert.Equal((GridProfile.Production, host), (silo.Grid.Profile, $"{silo.Address}"));
            Assert.Equal((30, $"z{host[^1]}", $"{host}:6379"), (silo.Grid.ShardCount, silo.Silo.Zone, $"{silo.Grid.RespEndpoint}"));
            Assert.True(PasswordHash.Fits(password, silo.Security.AdministratorPassword));
        }

        ServerSettings administrator = ServerSettings.Read(Load(Path.Combine(root, "admin")));
        Assert.StartsWith("grid-", administrator.Grid.Installation, StringComparison.Ordinal);
        Assert.Empty(administrator.Warnings);
        Assert.Equal(3, ConnectPlan.Make(administrator, [], TimeSpan.Zero, verbose: false).Gateways.Count);
        Assert.Single(Directory.GetFiles(root, "ca.key", SearchOption.AllDirectories));
        foreach (string file in Directory.GetFiles(root, "*", SearchOption.AllDirectories))
        {
            bool isPublic = Path.GetExtension(file) is ".crt" or ".service" or ".yml" or ".gitignore";
            Assert.True(isPublic || OperatingSystem.IsWindows() || (File.GetUnixFileMode(file) & OthersCanRead) == 0, file);
        }
    }

    [Fact]
    public void An_applications_settings_are_valid_and_hold_no_secret()
    {
        ClusterFiles.Write(Plan("127.0.0.1 127.0.0.2 127.0.0.3", SiloRunner.Application), Output);

        string file = Path.Combine(Output, ClusterFiles.ApplicationFile);
        ServerConfiguration configuration = ServerConfiguration.LoadApplication(file, Overrides.Parse([], []));
        ServerSettings settings = ServerSettings.TryRead(configuration, out _, out List<SettingWarning> warnings, startsSilo: true)!;

        Assert.Empty(warnings);
        Assert.Null(settings.SiloFault);
        Assert.Equal((GridProfile.Production, "admin"), (settings.Grid.Profile, settings.Security.Administrator));
        Assert.DoesNotContain(SettingsCatalog.All, setting => setting.Rule.Secret && !configuration.Omits(setting.Key));
    }

    [Theory]
    [InlineData("notes.txt", false)]
    [InlineData(ClusterFiles.ApplicationFile, true)]
    [InlineData("grid-cluster", true)]
    public void Nothing_is_written_if_a_file_could_be_overwritten(string existing, bool isEmbedded)
    {
        string file = Path.Combine(Directory.CreateDirectory(Output).FullName, existing);
        File.WriteAllText(file, "mine");

        string message = Refusal(() => ClusterFiles.Write(Plan(Addresses, isEmbedded ? SiloRunner.Application : null), Output));

        Assert.Contains("already exists", message, StringComparison.Ordinal);
        Assert.Equal([file], Directory.GetFileSystemEntries(Output));
        Assert.Equal("mine", File.ReadAllText(file));
    }

    [Fact]
    public void A_failure_removes_only_what_was_created()
    {
        string mine = Path.Combine(_home.FullName, "mine");
        File.WriteAllText(mine, "mine");
        using (NewFiles files = new())
        {
            files.Write(Path.Combine(Output, "inner"), "key", "secret");
            Assert.Throws<IOException>(() => files.Write(_home.FullName, "mine", "other"));
        }

        Assert.Equal([mine], Directory.GetFileSystemEntries(_home.FullName));
        Assert.Equal("mine", File.ReadAllText(mine));
    }

    private static string Refusal(Func<object> action) => Assert.Throws<CommandException>(action).Message;

    private static ServerConfiguration Load(string folder) =>
        ServerConfiguration.Load(Path.Combine(folder, "silo.json"), Overrides.Parse([], []));

    private static ClusterPlan Plan(string hosts, SiloRunner? runner = null, ClusterPorts? ports = null) => ClusterPlan.Create(
        [hosts],
        runner,
        ports ?? Ports,
        static host => host == "localhost" ? IPAddress.Loopback : IPAddress.TryParse(host, out IPAddress? address) ? address : null);
}
