using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Checks which of the optional projects and libraries a silo process loads.</summary>
[Collection(FewProcesses.Name)]
public sealed class OptionalFeatureTests
{
    private static readonly string[] Optional = ["Grid.Following.dll", "Grid.Regions.dll", "Grid.Resp.dll", "Microsoft.IdentityModel."];

    [Fact]
    public async Task A_silo_loads_a_feature_only_when_it_is_used()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("grid"), 1, "--Grid:ShardCount=2", "--Grid:Replicas=0");
        await cluster.UntilAsync("every shard has a primary", Until.Limit, static status => GridProcesses.IsWhole(status, copies: 1));
        IKeyspace<string, string> keyspace = cluster.Grid.GetKeyspace<string, string>("plain");
        await keyspace.SetAsync("key", "value", cancellationToken: TestContext.Current.CancellationToken);
        CommandOutcome links = await cluster.RunAsync("follow", "status");
        Assert.Contains("no link", links.Output + links.Errors, StringComparison.Ordinal);
        Assert.Empty(LoadedBy(cluster.Silo(0)));

        // The source's check rejects the option before it connects.
        CommandOutcome check = await cluster.RunAsync("follow", "redis://127.0.0.1:1", "--option", "mode=none", "--dry-run");
        Assert.Contains("psync or scan", check.Output + check.Errors, StringComparison.Ordinal);
        Assert.Equal(["Grid.Following.dll"], LoadedBy(cluster.Silo(0)));
    }

    private static string[] LoadedBy(ChildProcess silo)
    {
        string maps = File.ReadAllText($"/proc/{silo.Id}/maps");
        return [.. Optional.Where(name => maps.Contains(name, StringComparison.Ordinal))];
    }
}
