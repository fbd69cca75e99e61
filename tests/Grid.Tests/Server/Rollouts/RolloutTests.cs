using System.Security.Cryptography.X509Certificates;
using Grid.Server;
using Grid.Server.Installation;
using Grid.Server.Installation.Rollouts;
using Xunit;

namespace Grid.Tests.Server.Rollouts;

/// <summary>Tests the order, the refusals and the repeatability of <c>grid cluster</c> on a model of the hosts.</summary>
public sealed class RolloutTests
{
    private const string Zone = "Silo:Zone";

    [Fact]
    public async Task Settings_and_upgrades_complete_after_a_kill_at_any_step()
    {
        await using ModelCluster cluster = new();
        bool wasKilled = true;
        for (int step = 1; wasKilled; step++)
        {
            string value = $"v{step}";
            wasKilled = await KillAndRepeatAsync(cluster, step, () => ApplyAsync(cluster, Zone, value));
            wasKilled |= await KillAndRepeatAsync(cluster, step, () => ProgramRollout.RunAsync(cluster.NewRollout(), value, value));
            Assert.All(cluster.Hosts.Values, host => Assert.Equal((value, value, true), (host.Running![Zone], host.Program, host.IsInSync)));
        }
    }

    [Fact]
    public async Task Hosts_are_added_and_removed_after_a_kill_at_any_step()
    {
        await using ModelCluster cluster = new();
        (string added, string removed) = ("host4", "host1");
        for (int step = 1; ; step++)
        {
            await KillAndRepeatAsync(cluster, step, () => new HostAddition(cluster.NewRollout(), ModelCluster.Resolve).RunAsync(added, null));
            bool wasKilled = await KillAndRepeatAsync(cluster, step, () => new HostRemoval(cluster.NewRollout()).RunAsync(removed, false));

            Assert.Empty(cluster.Hosts[removed].Files);
            cluster.Hosts.Remove(removed);
            string[] files = ["admin/silo.json", "prometheus/silos.yml"];
            IEnumerable<string> lists = files.Select(file => File.ReadAllText(Path.Combine(cluster.Root, file)))
                .Concat(cluster.Hosts.Values.Select(static host => host.Files["silo.json"]!));
            Assert.All(lists, list => Assert.True(list.Contains(added) && !list.Contains(removed), list));
            using X509Certificate2 certificate = X509Certificate2.CreateFromPem(cluster.Hosts[added].Files["silo.crt"]);
            Assert.True(certificate.MatchesHostname(added) && certificate.MatchesHostname("grid-silos"));
            if (!wasKilled)
                break;
            (added, removed) = (removed, added);
        }
    }

    [Fact]
    public async Task A_failure_stays_on_one_silo_until_it_is_undone()
    {
        await using ModelCluster cluster = new();
        await ExpectRefusalAsync("invalid", ApplyAsync(cluster, Zone, "invalid on host3"));
        await ApplyAsync(cluster, "Grid:Keyspaces:a:EntriesMax", "5");
        Assert.Equal([0, 0, 0], cluster.Restarts);

        await ExpectRefusalAsync("host1 has exited", ApplyAsync(cluster, Zone, ModelCluster.Fatal));
        await ExpectRefusalAsync("host1 has exited", ApplyAsync(cluster, Zone, ModelCluster.Fatal));
        await ApplyAsync(cluster, Zone, null);

        Assert.Equal([3, 0, 0], cluster.Restarts);
    }

    [Fact]
    public async Task No_silo_starts_or_is_listed_before_the_checks_have_passed()
    {
        await using ModelCluster cluster = new() { UnsuitableHost = "host3" };
        await new ClusterStart(cluster.NewRollout()).StopAsync();
        await ExpectRefusalAsync("unsuitable", new ClusterStart(cluster.NewRollout()).StartAsync());
        Assert.All(cluster.Hosts.Values, static host => Assert.Null(host.Running));

        cluster.UnsuitableHost = "host4";
        await new ClusterStart(cluster.NewRollout()).StartAsync();
        Assert.All(cluster.Hosts.Values, static host => Assert.True(host.IsInSync));
        await ExpectRefusalAsync("unsuitable", new HostAddition(cluster.NewRollout(), ModelCluster.Resolve).RunAsync("host4", null));
        Assert.Equal(3, ClusterDirectory.ReadSilos(cluster.Root).Length);
    }

    [Fact]
    public async Task No_silo_restarts_while_another_is_down()
    {
        await using ModelCluster cluster = new();
        cluster.Hosts["host3"].Running = null;
        Rollout rollout = cluster.NewRollout();

        await ExpectRefusalAsync("host3 is not an active member", rollout.RunAsync([new SiloChange(rollout.Cluster.Silos[0], Restarts: true)]));
        await ApplyAsync(cluster, Zone, "a");

        Assert.Equal([1, 1, 1], cluster.Restarts);
    }

    [Fact]
    public async Task A_demoted_silo_blocks_the_restart_of_others_but_can_be_replaced()
    {
        await using ModelCluster cluster = new();
        cluster.Hosts["host3"].IsSlow = true;

        await ExpectRefusalAsync("fewer than 2 in-sync copies", ApplyAsync(cluster, Zone, "a"));
        Assert.Equal([0, 0, 1], cluster.Restarts);

        await new HostAddition(cluster.NewRollout(), ModelCluster.Resolve).RunAsync("host4", null);
        await new HostRemoval(cluster.NewRollout()).RunAsync("host3", isLost: false);
        Assert.Null(cluster.Hosts["host3"].Running);
    }

    [Fact]
    public async Task Changes_that_would_lose_something_are_refused()
    {
        await using ModelCluster cluster = new();
        await ExpectRefusalAsync("new cluster", ApplyAsync(cluster, "grid:shardcount", "128"));
        await ExpectRefusalAsync("lose its data", ApplyAsync(cluster, "Grid:DataDirectory", "/data"));
        await ExpectRefusalAsync("is not a setting", ApplyAsync(cluster, "Grid:MemoryMaks", "1GiB"));
        await ExpectRefusalAsync("only 2 would remain", new HostRemoval(cluster.NewRollout()).RunAsync("host1", isLost: false));
        await ExpectRefusalAsync("still a member", new HostRemoval(cluster.NewRollout()).RunAsync("host1", isLost: true));
        await ExpectRefusalAsync("is not in the cluster", new HostRemoval(cluster.NewRollout()).RunAsync("host9", isLost: false));
        Dictionary<string, string?> files = cluster.Hosts["host2"].Files;
        files["silo.json"] = new SettingsText(files["silo.json"]!, "").With("Grid:Weight", "50").Text;
        await ExpectRefusalAsync("differ in Grid:Weight", ApplyAsync(cluster, Zone, "a"));
        Assert.Equal([0, 0, 0], cluster.Restarts);

        await ApplyAsync(cluster, Zone, "a", overwrites: true);
        Assert.DoesNotContain("Weight", files["silo.json"]);
    }

    [Fact]
    public async Task Expired_certificates_are_renewed_in_a_directory_without_a_manifest()
    {
        await using ModelCluster cluster = new();
        ClusterManifest manifest = cluster.NewRollout().Cluster.Manifest;
        File.Delete(Path.Combine(cluster.Root, ClusterManifest.FileName));
        Assert.Equal(manifest, cluster.NewRollout().Cluster.Manifest);
        cluster.Time.Advance(TimeSpan.FromDays(400));

        await new CertificateRollout(cluster.NewRollout()).RunAsync(days: 30);

        Assert.All(cluster.Hosts.Values, static host => Assert.True(host.IsInSync));
    }

    [Theory]
    [InlineData("{ /* é */ \"grid\": { \"weight\": 1, }, }", "{ /* é */ \"grid\": { \"weight\": 5, }, }")]
    [InlineData("{ \"Grid\": {}, \"Grid:Weight\": null }", "{ \"Grid\": {}, \"Grid:Weight\": 5 }")]
    [InlineData("{ \"A\": { \"Weight\": [1] }, \"Grid\": {} }", "{ \"A\": { \"Weight\": [1] }, \"Grid\": {\n    \"Weight\": 5} }")]
    [InlineData("{ \"A\": 1 } // end", "{\n  \"Grid\": { \"Weight\": 5 }, \"A\": 1 } // end")]
    public void An_edit_keeps_the_rest_of_the_file(string before, string after) =>
        Assert.Equal(after, new SettingsText(before, "").With("Grid:Weight", "5").Text);

    private static async Task ExpectRefusalAsync(string expected, Task command) =>
        Assert.Contains(expected, (await Assert.ThrowsAsync<CommandException>(() => command)).Message);

    private static async Task ApplyAsync(ModelCluster cluster, string key, string? value, bool overwrites = false)
    {
        Rollout rollout = cluster.NewRollout();
        await rollout.RunAsync(await new SettingsRollout(rollout, new Dictionary<string, string?> { [key] = value }, overwrites).PlanAsync());
    }

    /// <summary>Also checks that a third run restarts nothing. Returns whether the first one got as far as the step.</summary>
    private static async Task<bool> KillAndRepeatAsync(ModelCluster cluster, int step, Func<Task> command)
    {
        cluster.ChangesLeft = step;
        Exception? failure = await Record.ExceptionAsync(command);
        Assert.True(failure is null or OperationCanceledException, $"{failure}");
        cluster.ChangesLeft = int.MaxValue;
        await command();
        int[] restarts = cluster.Restarts;
        await command();
        Assert.Equal(restarts, cluster.Restarts);
        return failure is not null;
    }
}
