using System.Net;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Server;
using Grid.Server.Configuration;
using Grid.Silo;
using Grid.Silo.Grains;
using Grid.Silo.Hosting;
using Grid.Silo.Operators;
using Grid.Storage;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the defaults and the requirements of <c>Grid:Profile</c>.</summary>
public sealed class ProfileTests
{
    private const string Production = "Grid:Profile=Production";

    private static readonly string[] Complete =
        [Production, "Grid:DataDirectory=data", "Clustering:Silos=127.0.0.1,127.0.0.2,127.0.0.3", "Security:AllowInsecure=true"];

    [Theory]
    [InlineData(GridProfile.None, 1, 0, 1, "", 60_000)]
    [InlineData(GridProfile.Production, 2, 1, 3, "80%", 60_000)]
    [InlineData(GridProfile.Cache, 1, 0, 1, "80%", 0)]
    public void A_profile_selects_defaults(GridProfile profile, int replicas, int minInSync, int silos, string memory, int delayMs)
    {
        GridOptions grid = new() { Profile = profile };

        Assert.Equal((replicas, minInSync, silos), (grid.Replicas, grid.MinInSync, grid.BootstrapSilos));
        Assert.Equal((memory, delayMs), (grid.MemoryMax, grid.NodeLeftDelayMs));
    }

    [Fact]
    public void Explicit_settings_win_in_any_order_even_if_they_equal_the_plain_default()
    {
        GridOptions before = new() { MinInSync = 0, BootstrapSilos = 1, MemoryMax = "", Profile = GridProfile.Production };
        GridOptions after = Start([.. Complete, "Grid:MinInSync=0", "Grid:BootstrapSilos=1", "Grid:MemoryMax="]).Grid;

        Assert.All([before, after], static grid =>
            Assert.Equal((2, 0, 1, ""), (grid.Replicas, grid.MinInSync, grid.BootstrapSilos, grid.MemoryMax)));
        Assert.Equal(0, Start([.. Complete, "Grid:Replicas=0", "Clustering:Silos="]).Grid.MinInSync);
    }

    [Theory]
    [InlineData(GridProfile.Production)]
    [InlineData(GridProfile.Cache)]
    public void The_configuration_binder_gives_the_same_options(GridProfile profile)
    {
        GridOptions bound = new();
        new ConfigurationBuilder().AddInMemoryCollection([new("Profile", $"{profile}")]).Build().Bind(bound);

        Assert.Equal(SiloExaminer.Texts(new GridOptions { Profile = profile }), SiloExaminer.Texts(bound));
    }

    [Theory]
    [InlineData(GridProfile.Production)]
    [InlineData(GridProfile.Cache)]
    public void The_shipped_file_overrides_nothing_of_a_profile(GridProfile profile)
    {
        string file = Path.Combine(AppContext.BaseDirectory, "silo.json");
        GridOptions shipped = ServerSettings.Read(ServerConfiguration.Load(file, Overrides.Parse([$"Grid:Profile={profile}"], []))).Grid;

        Assert.Equal(SiloExaminer.Texts(new GridOptions { Profile = profile }), SiloExaminer.Texts(shipped));
    }

    [Fact]
    public void A_running_silo_keeps_its_profile()
    {
        GridSettings settings = new(Options.Create(new GridOptions { Profile = GridProfile.Production }));

        Assert.Empty(settings.Change(static grid => grid.FlushMs = 500));
        Assert.StartsWith("Grid:Profile cannot be changed", Assert.Single(settings.Replace(new GridOptions())), StringComparison.Ordinal);
        Assert.Equal(2, settings.Current.Replicas);
    }

    [Fact]
    public void One_message_lists_everything_that_production_lacks_with_the_other_errors()
    {
        string message = Assert.Throws<CommandException>(() => Start(Production, "Grid:ShardCount=0")).Message;

        Assert.All(
            ["Grid:ShardCount is 0", "Grid:DataDirectory", "3 different silos in Clustering:Silos", "Security:Certificate"],
            part => Assert.Contains(part, message, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Grid:DataDirectory= ", "A data directory")]
    [InlineData("Clustering:Silos=127.0.0.1,127.0.0.1:11111,127.0.0.2", "It has 2.")]
    [InlineData("Clustering:FirstSilo=127.0.0.1:11111", "--first")]
    [InlineData("Clustering:Provider=Development", "development clustering")]
    [InlineData("Clustering:Silos=127.0.0.1,192.0.2.2,192.0.2.3", "An address that 192.0.2.2 can reach")]
    [InlineData("Security:AllowInsecure=false", "Encryption")]
    public void Production_names_only_what_is_missing(string change, string expected)
    {
        string message = Assert.Throws<CommandException>(() => Start([.. Complete, change])).Message;

        Assert.Contains(expected, Assert.Single(message.Split('\n'), static line => line.StartsWith("    - ", StringComparison.Ordinal)));
    }

    [Fact]
    public void An_external_store_needs_no_seeds_and_a_command_needs_nothing()
    {
        Assert.NotNull(Start([.. Complete, "Clustering:Silos=", "Clustering:Provider=Redis", "Clustering:ConnectionString=127.0.0.1:6379"]));
        Assert.NotNull(ServerSettings.Read(Load(Production)));
    }

    [Fact]
    public void Seeds_whose_names_do_not_resolve_during_an_outage_do_not_keep_a_silo_from_starting()
    {
        ProductionRequirements requirements = new()
        {
            Grid = new GridOptions { Profile = GridProfile.Production, DataDirectory = "data" },
            Security = new GridSecurityOptions { AllowInsecure = true },
            Seeds = [new HostPort("a", 1), new HostPort("b", 1), new HostPort("c", 1)],
            SeedsKey = "Seeds",
            Address = IPAddress.Loopback,
            Resolve = static _ => null,
        };

        Assert.Null(requirements.Check());
    }

    [Fact]
    public void The_source_of_a_selected_value_is_the_profile()
    {
        Dictionary<string, EffectiveSetting> shown = EffectiveSettings.Of(Load(Production)).ToDictionary(static setting => setting.Key);

        Assert.Equal(new EffectiveSetting("Grid:MemoryMax", "80%", "profile Production"), shown["Grid:MemoryMax"]);
        Assert.Equal("default", shown["Grid:FlushMs"].Source);
    }

    [Theory]
    [InlineData("pages", EvictionPolicy.LeastRecentlyUsed)]
    [InlineData("limited", EvictionPolicy.LeastRecentlyUsed)]
    [InlineData("orders", EvictionPolicy.None)]
    [InlineData("grid-locks", EvictionPolicy.None)]
    [InlineData("data-protection-keys", EvictionPolicy.None)]
    [InlineData("orleans:Default", EvictionPolicy.None)]
    public void A_cache_evicts_everything_but_lasting_data(string keyspace, EvictionPolicy expected)
    {
        GridOptions grid = Start("Grid:Profile=Cache", "Grid:Keyspaces:limited:EntriesMax=5", "Grid:Keyspaces:orders:Eviction=None").Grid;

        Assert.Equal(expected, grid.ConfiguredLimitsOf(keyspace).Eviction);
    }

    [Theory]
    [InlineData(GridProfile.None, "10.0.0.2:11111@7", true)]
    [InlineData(GridProfile.None, "[fd00::2]:11111@7", true)]
    [InlineData(GridProfile.None, "10.0.0.1:11112@7", false)]
    [InlineData(GridProfile.None, "127.0.0.2:11111@7", false)]
    [InlineData(GridProfile.Cache, "10.0.0.2:11111@7", false)]
    public void The_status_of_several_machines_asks_for_a_profile(GridProfile profile, string other, bool isReported)
    {
        SiloAnswer[] silos = [new("10.0.0.1:11111@5", null), new(other, null)];

        List<string> warnings = StatusReport.Warnings(new GridOptions { Profile = profile }, [], silos, []);

        Assert.Equal(isReported, warnings.Contains(ProfileNotice.Text));
    }

    [Theory]
    [InlineData(GridProfile.None, "127.0.0.1:11111@5", true)]
    [InlineData(GridProfile.None, "10.0.0.1:11111@5", false)]
    [InlineData(GridProfile.Production, "127.0.0.1:11111@5", false)]
    public void Only_a_development_silo_gets_a_note_instead_of_warnings_about_copies(GridProfile profile, string silo, bool hasNote)
    {
        List<string> warnings = StatusReport.Warnings(new GridOptions { Profile = profile }, [], [new SiloAnswer(silo, null)], []);

        Assert.Equal(hasNote, warnings.Exists(static text => text.Contains("development silo", StringComparison.Ordinal)));
        Assert.Equal(!hasNote, warnings.Exists(static text => text.Contains("can lose data", StringComparison.Ordinal)));
    }

    private static ServerSettings Start(params string[] settings) => ServerSettings.Read(Load(settings), startsSilo: true);

    private static ServerConfiguration Load(params string[] settings)
    {
        string file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, "{}");
            return ServerConfiguration.Load(file, Overrides.Parse(settings, []));
        }
        finally
        {
            File.Delete(file);
        }
    }
}
