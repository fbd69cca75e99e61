using System.Net;
using System.Net.Sockets;
using Grid.Server;
using Grid.Server.Configuration;
using Grid.Server.Serving;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>A <c>silo.json</c> that omits a key behaves like the shipped file.</summary>
public sealed class OmittedSettingsTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-settings-");
    private readonly TcpListener _otherSilo = new(IPAddress.Loopback, 0);

    public OmittedSettingsTests() => _otherSilo.Start();

    private int OtherPort => ((IPEndPoint)_otherSilo.LocalEndpoint).Port;

    private string SharedFile => $$"""{ "Silo": { "SiloPort": {{OtherPort}} } }""";

    public void Dispose()
    {
        _otherSilo.Dispose();
        _home.Delete(recursive: true);
    }

    [Fact]
    public void Every_value_in_the_shipped_file_is_the_default()
    {
        ServerConfiguration shipped = ServerConfiguration.Load(Path.Combine(AppContext.BaseDirectory, "silo.json"), new Dictionary<string, string?>());

        Setting[] different = [.. SettingsCatalog.All.Where(setting => shipped.Root[setting.Key] is { } value && value != setting.DefaultText)];

        // The default seed depends on the file: it is the file's own silo.
        Assert.Equal("Clustering:Silos", Assert.Single(different).Key);
        Assert.Equal($"{shipped.Root["Silo:Address"]}:{shipped.Root["Silo:SiloPort"]}", shipped.Root["Clustering:Silos"]);
    }

    [Fact]
    public void The_default_HTTP_port_is_local_and_yields_to_the_other_ports()
    {
        Assert.Equal(IPAddress.Loopback, Read("{}", "Silo:Address=192.0.2.1").HttpAddress);
        Assert.Equal(IPAddress.Parse("192.0.2.1"), Read("{}", "Silo:Address=192.0.2.1", "Silo:HttpPort=8080").HttpAddress);
        Assert.Equal(0, Read("{}", "Silo:GatewayPort=8080").HttpPort);
        Assert.Equal((8080, true), (Read("{}").HttpPort, Read("{}").IsHttpOptional));
    }

    [Fact]
    public async Task A_silo_on_another_port_joins_the_silo_of_the_file()
    {
        ServerSettings settings = await ResolveAsync(SharedFile, "Silo:SiloPort=1");

        Assert.Equal(ClusteringProvider.Embedded, settings.Clustering.Provider);
        Assert.Equal($"127.0.0.1:{OtherPort}", Assert.Single(settings.Host.Seeds).ToString());
    }

    [Theory]
    [InlineData("Clustering:Provider=Embedded")]
    [InlineData("Clustering:FirstSilo=127.0.0.1:1")]
    [InlineData("Silo:ClusterId=other")]
    public async Task Explicit_settings_disable_the_default_seed(string setting) =>
        Assert.DoesNotContain((await ResolveAsync(SharedFile, "Silo:SiloPort=1", setting)).Host.Seeds, seed => seed.Port == OtherPort);

    [Theory]
    [InlineData("Clustering:Silos")]
    [InlineData("Clustering:FirstSilo")]
    public void A_malformed_seed_is_an_error_rather_than_omitted(string key)
    {
        CommandException refused = Assert.Throws<CommandException>(() => Read("{}", "Clustering:Provider=Embedded", $"{key}=127.0.0.1:x"));
        Assert.Contains($"{key} contains '127.0.0.1:x'", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_file_with_a_removed_setting_is_read_with_a_warning()
    {
        ServerSettings settings = Read("""{ "Silo": { "ReleaseUnusedCode": true } }""");

        Assert.Contains("Silo:ReleaseUnusedCode is not a known key", Assert.Single(settings.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_the_silo_of_the_file_a_silo_starts_alone_and_warns()
    {
        string file = SharedFile;
        _otherSilo.Stop();

        ServerSettings settings = await ResolveAsync(file, "Silo:SiloPort=1");

        Assert.Empty(settings.Host.Seeds);
        Assert.Contains("--join", Assert.Single(settings.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_first_silo_that_closes_voter_connections_is_joined_with_Development()
    {
        Task<ServerSettings> resolving = ResolveWithRetriesAsync();
        while (_otherSilo.AcceptSocketAsync(TestContext.Current.CancellationToken).AsTask() is var accepting && await Task.WhenAny(resolving, accepting) == accepting)
            (await accepting).Dispose();

        Assert.Equal(ClusteringProvider.Development, (await resolving).Clustering.Provider);

        // A probe that times out is inconclusive and leaves the default. A stall of one second is enough for that.
        async Task<ServerSettings> ResolveWithRetriesAsync()
        {
            for (int attempt = 1; ; attempt++)
            {
                ServerSettings settings = await ResolveAsync("{}", $"Clustering:FirstSilo=127.0.0.1:{OtherPort}");
                if (settings.Clustering.Provider == ClusteringProvider.Development || attempt == 10)
                    return settings;
            }
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false, "silo-1/records")]
    [InlineData(false, "silo-2/copies")]
    public async Task Only_the_sole_folder_of_a_Development_cluster_resumes_without_an_operator(bool resumes, params string[] otherFolders)
    {
        foreach (string folder in otherFolders.Append("silo-1/copies"))
            File.WriteAllText(Path.Combine(_home.CreateSubdirectory(folder).Parent!.FullName, "cluster"), "grid-cluster 1 abc 64\n");

        ServerSettings settings = await ResolveAsync(SharedFile, "Silo:SiloPort=1", $"Grid:DataDirectory={_home.FullName}");

        Assert.Equal(resumes, settings.ResumesWithoutMetadata);
    }

    private async Task<ServerSettings> ResolveAsync(string json, params string[] overrides)
    {
        ServerSettings settings = Read(json, overrides);
        await new DefaultClustering(settings) { SeedTimeout = TimeSpan.Zero }.ResolveAsync();
        return settings;
    }

    private ServerSettings Read(string json, params string[] overrides)
    {
        string path = Path.Combine(_home.FullName, "silo.json");
        File.WriteAllText(path, json);
        return ServerSettings.Read(ServerConfiguration.Load(path, Overrides.Parse(overrides, [])));
    }
}
