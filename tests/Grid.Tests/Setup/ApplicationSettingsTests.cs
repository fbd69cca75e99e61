using System.CommandLine;
using System.Net;
using System.Text;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests how <c>grid config check</c> and <c>grid doctor</c> read an application's settings.</summary>
public sealed class ApplicationSettingsTests : IDisposable
{
    private const string Common = "appsettings.json";
    private const string Production = "appsettings.Production.json";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-application-");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void The_files_are_layered_and_the_applications_own_keys_are_ignored()
    {
        Write(Common, """{ "AllowedHosts": "*", "Security": { "RequireMfa": true }, "Grid": { "ShardCount": 16, "Replicas": 3 } }""");
        Write(Production, """
            { "Grid": { "Replicas": 2, "DataDirectory": "data" }, "ConnectionStrings": { "db": "Host=x", "grid": "127.0.0.1;cluster=shop" } }
            """);

        ServerSettings settings = ServerSettings.TryRead(Load(Production), out _, out List<SettingWarning> warnings, startsSilo: true)!;

        Assert.Empty(warnings);
        Assert.Equal((16, 2, "shop"), (settings.Grid.ShardCount, settings.Grid.Replicas, settings.Silo.ClusterId));
        Assert.Equal(Path.Combine(_home.FullName, "data"), settings.Grid.DataDirectory);
        Assert.Equal([new IPEndPoint(IPAddress.Loopback, 30000)], ConnectPlan.Make(settings, [], TimeSpan.Zero, verbose: false).Gateways);
    }

    [Fact]
    public void Errors_and_warnings_name_the_keys_of_an_application()
    {
        Write(Production, """
            {
              "Grid": { "Profile": "Production", "Replikas": 2, "FlushMs": "soon", "Weight": null },
              "Silo": { "SiloPort": 0, "HttpPort": 8080 },
              "Security": { "Certficate": "silo.crt" },
              "Clustering": { "Silos": "a,b,c" },
              "ConnectionStrings": { "grid": "127.0.0.1" }
            }
            """);

        Assert.Null(ServerSettings.TryRead(Load(Production), out List<string> errors, out List<SettingWarning> warnings, startsSilo: true));

        string all = string.Join('\n', errors.Concat(warnings.Select(static warning => warning.Text)));
        string[] expected =
        [
            "Grid:FlushMs is 'soon'", "Grid:DataDirectory", "silos in ConnectionStrings:grid", "A fixed Silo:SiloPort", "Encryption",
            "Did you mean Grid:Replicas?", "Silo:HttpPort is not", "Did you mean Security:Certificate?", "Clustering:Silos has no effect",
            "Grid:Weight must be a single value, not a section. If it is null",
        ];
        Assert.All(expected, part => Assert.Contains(part, all, StringComparison.Ordinal));
    }

    [Fact]
    public void An_Orleans_clustering_provider_replaces_the_seed_list()
    {
        Write(Production, """
            {
              "Grid": { "Profile": "Production", "DataDirectory": "data" },
              "Security": { "AllowInsecure": true },
              "Orleans": { "Clustering": { "ProviderType": "Redis" } }
            }
            """);

        Assert.NotNull(ServerSettings.Read(Load(Production), startsSilo: true));
    }

    [Theory]
    [InlineData(Common, "{}", true)]
    [InlineData(Common, """{ "Clustering": { "Provider": "Embedded" } }""", false)]
    [InlineData("silo.json", "{}", false)]
    [InlineData("shop.json", "{}", true, "--embedded")]
    public void The_kind_of_file_is_recognized(string name, string json, bool isApplication, params string[] arguments)
    {
        Write(name, json);

        Assert.Equal(isApplication, Load(name, arguments).IsApplication);
    }

    [Fact]
    public void A_file_is_accepted_only_if_the_application_can_read_it()
    {
        const string Json = "{\r\n  // Größe\r\n  \"grid\": { \"shardCount\": \"8\", },\r\n}\r\n";
        string path = Path.Combine(_home.FullName, Production);
        foreach (Encoding encoding in new[] { Encoding.UTF8, Encoding.Unicode, Encoding.Latin1 })
        {
            File.WriteAllText(path, Json, encoding);
            Assert.Equal(8, ServerSettings.Read(Load(Production)).Grid.ShardCount);
        }

        File.WriteAllText(path, Json, new UnicodeEncoding(bigEndian: false, byteOrderMark: false));
        Assert.Contains("Save it as UTF-8", Assert.Throws<CommandException>(() => Load(Production)).Message, StringComparison.Ordinal);
    }

    private void Write(string name, string json) => File.WriteAllText(Path.Combine(_home.FullName, name), json);

    private ServerConfiguration Load(string name, params string[] arguments)
    {
        LayerOptions options = new() { AcceptsApplication = true };
        Command command = new("check");
        options.AddTo(command);
        return options.Load(command.Parse(["--config", Path.Combine(_home.FullName, name), .. arguments]));
    }
}
