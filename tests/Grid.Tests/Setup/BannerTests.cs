using System.Net;
using Grid.Server.Clusters;
using Grid.Server.Formatting;
using Grid.Server.Serving;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the startup banner, including the secrets that it must omit.</summary>
public sealed class BannerTests
{
    [Fact]
    public void It_summarizes_the_placement_in_a_few_lines()
    {
        Banner banner = new()
        {
            Silo = "silo-11111",
            Cluster = "grid",
            Shards = 64,
            Silos = 1,
            Copies = 2,
            ReadyAfter = TimeSpan.FromSeconds(2.04),
            Clients = new IPEndPoint(IPAddress.IPv6Loopback, 30000),
            AdminPage = new IPEndPoint(IPAddress.Loopback, 8080),
            Store = null,
            Folder = null,
            Settings = null,
            Command = "grid set hello world",
            Warning = "all data is lost when this silo stops.",
        };

        Assert.Equal(
            """
            silo-11111 is up: cluster 'grid' is ready with 64 shards on 1 silo, after 2.0 s.
              Clients     [::1]:30000
              Admin page  http://127.0.0.1:8080/
              Data        in memory on this silo
              Settings    defaults (no silo.json found)
              Try         grid set hello world
              Warning     all data is lost when this silo stops.

            """.ReplaceLineEndings(),
            banner.ToString());
        string many = (banner with { Silos = 3, Store = "Redis at db:6379", AdminPage = null, Warning = null, Folder = "/data" }).ToString();
        Assert.Contains("in memory on 2 of the silos per shard, and on disk in /data; shard records in Redis at db:6379", many, StringComparison.Ordinal);
        Assert.DoesNotContain("Warning", many, StringComparison.Ordinal);
    }

    [Fact]
    public void A_command_is_named_as_the_shell_finds_it()
    {
        string folder = Directory.CreateTempSubdirectory("grid tool ").FullName;
        try
        {
            string binary = Path.Combine(folder, "grid");
            File.WriteAllText(binary, "");
            Assert.Equal("grid", ToolName.Of(binary, "", "/", $"/nowhere:{folder}", UserShell.Posix));
            Assert.Equal($"'{binary}'", ToolName.Of(binary, "", "/usr/lib", "/nowhere", UserShell.Posix));
            Assert.Equal("'it'\\''s $(mine)'", UserShell.Posix.Quote("it's $(mine)"));
            Assert.Equal("./grid", ToolName.Of(binary, "", folder, "/nowhere", UserShell.Posix));
            Assert.Equal("src/bin/grid", ToolName.Of("/home/me/src/bin/grid", "", "/home/me", "", UserShell.Posix));
            Assert.Equal("/opt/dotnet bin/grid.dll", ToolName.Of("/opt/dotnet", "/home/me/bin/grid.dll", "/home/me", "", UserShell.Posix));
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Theory]
    [InlineData("127.0.0.1:11111@7", "127.0.0.1:11111")]
    [InlineData("::1:11111@7", "[::1]:11111")]
    [InlineData("[fd00::7]:11111@7", "[fd00::7]:11111")]
    public void Addresses_of_IPv6_have_brackets(string address, string expected) => Assert.Equal(expected, SiloNames.Endpoint(address));
}
