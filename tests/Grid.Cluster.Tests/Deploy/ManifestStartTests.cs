using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Checks that the exact settings that the manifests give a silo are valid.</summary>
[Collection(FewProcesses.Name)]
public sealed class ManifestStartTests
{
    [Theory]
    [InlineData("overlays/development", null)]
    [InlineData("overlays/production", null)]
    [InlineData("overlays/production", "redis.example.com:6380,ssl=true,password=secret")]
    [InlineData("base", "Host=postgres;Database=grid;Username=grid;Password=secret")]
    public async Task The_settings_of_a_pod_are_valid_and_a_cluster_keeps_its_metadata_store(string overlay, string? connection)
    {
        using TemporaryDirectory home = new();
        Kustomized built = await Kustomized.BuildAsync(overlay);
        string folder = home.Sub("pods");
        ManifestSilo pods = new(built, folder, connection);
        pods.Mount();
        Dictionary<string, string> labels = new() { ["topology.kubernetes.io/zone"] = "zone-b" };
        await using ChildProcess check = pods.Run(1, labels, ["config", "check", .. built.Container.Args.Skip(1)]);
        int code = await check.ExitAsync(TimeSpan.FromMinutes(1));
        Assert.True(code == ExitCode.Done, check.Errors);

        await using ChildProcess show = pods.Run(1, labels, ["config", "show", .. built.Container.Args.Skip(1), "--json"]);
        CommandOutcome shown = new CommandOutcome(await show.ExitAsync(TimeSpan.FromMinutes(1)), show.Output, show.Errors).Expect(0);
        Dictionary<string, string?> values = shown.Json.EnumerateArray().ToDictionary(one => one.GetProperty("key").GetString()!, one => one.GetProperty("value").GetString());
        Assert.Equal(("grid-1", ManifestSilo.Address(1), "zone-b"), (values["Silo:Name"], values["Silo:Address"], values["Silo:Zone"]));
        Assert.Contains(connection?.Split(',', ';')[0] ?? "", values["Clustering:ConnectionString"]);
        Assert.DoesNotContain("secret", shown.Output);

        ServerConfiguration given = ServerConfiguration.Load(Path.Combine(folder, "configuration", "silo.json"), new Dictionary<string, string?> { ["Clustering:ConnectionString"] = connection ?? "" });
        Assert.Equal(connection switch { null => ClusteringProvider.Embedded, ['r', ..] => ClusteringProvider.Redis, _ => ClusteringProvider.PostgreSql }, ServerSettings.Read(given).Clustering.Provider);
    }
}
