using Grid.Server;
using Grid.Server.Configuration;
using Grid.Silo;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests the configuration sources and the errors for invalid settings.</summary>
public sealed class ConfigurationTests
{
    [Fact]
    public void The_command_line_overrides_the_file_and_the_file_the_defaults()
    {
        ServerSettings settings = Read("""{ "Silo": { "SiloPort": 12000, "Name": "one" }, "Grid": { "ShardCount": 32, "Replicas": 2 } }""", "Silo:Name=two", "Grid:Replicas=1");

        GridOptions grid = new();
        settings.Host.ApplyTo(grid);
        Assert.Equal(12000, settings.Silo.SiloPort);
        Assert.Equal(30000, settings.Silo.GatewayPort);
        Assert.Equal("two", settings.Name);
        Assert.Equal(32, grid.ShardCount);
        Assert.Equal(1, grid.Replicas);
        Assert.Empty(settings.Warnings);
    }

    [Fact]
    public void The_configuration_as_committed_has_no_unknown_key_and_makes_the_first_silo()
    {
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(Path.Combine(AppContext.BaseDirectory, "silo.json"), new Dictionary<string, string?>()));

        Assert.Empty(settings.Warnings);
        Assert.True(settings.IsFirst);
        Assert.Equal("silo-11111", settings.Name);
    }

    [Fact]
    public void Unknown_keys_and_sections_are_warned_of_with_the_known_one_that_is_near()
    {
        ServerSettings settings = Read("""{ "Grid": { "ShardCuont": 16, "Colour": "red" }, "Cluster": { "Provider": "Redis" } }""");

        Assert.Contains(settings.Warnings, warning => warning.StartsWith("Grid:ShardCuont is not a known key", StringComparison.Ordinal) && warning.EndsWith("Did you mean Grid:ShardCount?", StringComparison.Ordinal));
        Assert.Contains(settings.Warnings, warning => warning == "Grid:Colour is not a known key and has no effect.");
        Assert.Contains(settings.Warnings, warning => warning.StartsWith("Cluster is not a known section", StringComparison.Ordinal));
    }

    [Fact]
    public void Silos_that_the_command_line_names_are_joined_unless_a_provider_is_named_that_cannot()
    {
        ServerSettings joins = Read("{}", "Clustering:Silos=127.0.0.1:11112");
        Assert.Equal((ClusteringProvider.Embedded, 0), (joins.Clustering.Provider, joins.Warnings.Count));
        string warning = Assert.Single(Read("{}", "Clustering:Silos=127.0.0.1:11112", "Clustering:Provider=Development").Warnings);
        Assert.StartsWith("Clustering:Silos is '127.0.0.1:11112', but it has no effect with Clustering:Provider Development", warning, StringComparison.Ordinal);
        Assert.Empty(Read("{}", "Clustering:Silos=127.0.0.1:11112", "Clustering:Provider=Embedded").Warnings);
        Assert.Empty(Read("""{ "Clustering": { "Silos": "127.0.0.1:11112" } }""").Warnings);
    }

    [Theory]
    [InlineData("Grid:ShardCount=many", "Grid:ShardCount is 'many'; a whole number is expected (from the command line).")]
    [InlineData("Grid:Compression=zip", "Grid:Compression is 'zip'; one of None, Lz4, Zstd is expected (from the command line).")]
    [InlineData("Clustering:Provider=1", "Clustering:Provider is '1'; one of Development, Redis, PostgreSql, Embedded, Auto, Kubernetes is expected (from the command line).")]
    [InlineData("Silo:SiloPort=70000", "Silo:SiloPort is 70000; it must be 1 to 65535.")]
    [InlineData("Silo:SiloPort=30000", "Silo:SiloPort and Silo:GatewayPort are both 30000")]
    [InlineData("Silo:HttpPort=30000", "Silo:HttpPort is 30000, the same as another port of the silo")]
    [InlineData("Silo:Address=0.0.0.0", "Silo:Address is 0.0.0.0, which other machines cannot connect to")]
    [InlineData("Silo:Address=no host", "Silo:Address is 'no host'")]
    [InlineData("Silo:ClusterId= ", "Silo:ClusterId is empty")]
    [InlineData("Clustering:FirstSilo=here", "Clustering:FirstSilo is 'here'; expected HOST:PORT")]
    [InlineData("Security:Certificate=/nowhere/tls.crt", "Security:Certificate is /nowhere/tls.crt, which cannot be used: ")]
    [InlineData("Security:Password=x", "Security:Password is set on the command line, where any user of the machine can read it. Use the environment variable GRID__Security__Password instead.")]
    [InlineData("Clustering:Provider=Redis", "Clustering:ConnectionString is empty")]
    [InlineData("Clustering:Provider=Redis Clustering:ConnectionString=redis,nonsense=1", "Clustering:ConnectionString cannot be parsed")]
    [InlineData("Clustering:Provider=PostgreSql", "Clustering:ConnectionString is empty; the PostgreSql provider")]
    [InlineData("Clustering:Provider=PostgreSql Clustering:ConnectionString=Database=grid", "including Host")]
    [InlineData("Clustering:Provider=PostgreSql Clustering:ConnectionString=Hots=h", "Clustering:ConnectionString cannot be parsed")]
    public void A_wrong_value_is_refused_with_its_key_and_what_is_expected(string setting, string expected)
    {
        CommandException refused = Assert.Throws<CommandException>(() => Read("{}", setting.Split(" Clustering:", 2) is [string first, string second] ? [first, "Clustering:" + second] : [setting]));

        Assert.Equal(ExitCode.Usage, refused.ExitCode);
        Assert.Contains(expected, refused.Message);
    }

    [Fact]
    public void All_wrong_values_are_reported_at_once()
    {
        CommandException refused = Assert.Throws<CommandException>(() => Read("{}", "Grid:ShardCount=x", "Silo:GatewayPort=0", "Clustering:FirstSilo=y"));

        Assert.Equal(4, refused.Message.Split(Environment.NewLine).Length);
    }

    [Fact]
    public void A_file_that_is_missing_or_no_JSON_is_named()
    {
        using TemporaryDirectory home = new();
        string path = Path.Combine(home.Sub("x"), "silo.json");
        Assert.Contains(path, Assert.Throws<CommandException>(() => ServerConfiguration.Load(path, new Dictionary<string, string?>())).Message);

        File.WriteAllText(path, "{ \"Silo\": ");
        CommandException malformed = Assert.Throws<CommandException>(() => ServerConfiguration.Load(path, new Dictionary<string, string?>()));
        Assert.Contains(path, malformed.Message);
        Assert.Equal(ExitCode.Usage, malformed.ExitCode);
    }

    [Fact]
    public void Keys_on_the_command_line_come_in_three_spellings()
    {
        Dictionary<string, string?> overrides = Overrides.Parse(["Grid:ShardCount=16"], ["--Grid:Replicas=2", "--Silo:Name", "alpha", "--Clustering:ConnectionString=redis:6379,password=a=b"]);

        Assert.Equal("16", overrides["grid:shardcount"]);
        Assert.Equal("2", overrides["Grid:Replicas"]);
        Assert.Equal("alpha", overrides["Silo:Name"]);
        Assert.Equal("redis:6379,password=a=b", overrides["Clustering:ConnectionString"]);
    }

    [Theory]
    [InlineData("extra")]
    [InlineData("--nosection=1")]
    [InlineData("--Grid:ShardCount")]
    [InlineData("--:x=1")]
    public void An_argument_that_is_neither_option_nor_key_is_rejected(string argument) =>
        Assert.Equal(ExitCode.Usage, Assert.Throws<CommandException>(() => Overrides.Parse([], [argument])).ExitCode);

    [Theory]
    [InlineData("get", "the key is missing")]
    [InlineData("get a --hex --raw", "two formats")]
    [InlineData("set a b --ttl soon", "no time")]
    [InlineData("set a b --ttl 0s", "not above zero")]
    [InlineData("set a b --if-absent --if-present", "two conditions")]
    [InlineData("set a b --ttl 5s --keep-ttl", "two expiries")]
    [InlineData("scan --limit 0", "no entries")]
    [InlineData("import", "the file is missing")]
    [InlineData("import x.rdb --map users", "no database")]
    [InlineData("import x.rdb --concurrency 0", "no writes")]
    [InlineData("export x.rdb --compression zip", "not a packing")]
    [InlineData("drop 1", "the silo is missing")]
    [InlineData("drain", "the silo is missing")]
    [InlineData("shard move 1", "the silo is missing")]
    [InlineData("shard accept-loss", "the shard is missing")]
    [InlineData("shard release", "the shard is missing")]
    [InlineData("bench streams --size 1", "too small")]
    [InlineData("status --timeout 0", "no time to wait")]
    [InlineData("frobnicate", "no verb")]
    public void A_wrong_command_line_is_an_error_before_anything_is_tried(string line, string why) =>
        Assert.True(CommandTree.Create().Parse(line).Errors.Count > 0, why);

    [Theory]
    [InlineData("get a -k users --json --gateway 127.0.0.1:30001")]
    [InlineData("set a - --ttl 1.5h --if-version 18446744073709551615")]
    [InlineData("import dump.rdb --map 0=users -m 3=sessions --durability primary")]
    [InlineData("export out.rdb --compression lz4 -k a -k b")]
    [InlineData("serve --config silo.json --set Grid:ShardCount=16 --Grid:Replicas=2 --silo-port 1 --gateway-port 2 --name x --first h:1")]
    [InlineData("bench --mix get=50,set=50 --size 100-10000 -c 64 --durability Primary --read-mode Primary")]
    [InlineData("digest --json --wait 30")]
    [InlineData("drain silo-1 --cancel --gateway 127.0.0.1:30001")]
    [InlineData("shard move 3 silo-1")]
    [InlineData("shard accept-loss 3 --yes")]
    public void A_right_command_line_is_none(string line) =>
        Assert.Empty(CommandTree.Create().Parse(line).Errors);

    private static ServerSettings Read(string json, params string[] overrides)
    {
        using TemporaryDirectory home = new();
        string path = Path.Combine(home.Sub("x"), "silo.json");
        File.WriteAllText(path, json);
        return ServerSettings.Read(ServerConfiguration.Load(path, Overrides.Parse(overrides, [])));
    }
}
