using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Admin;

/// <summary>Tests the recovery from a permanent loss in a real browser. The page uses the public <c>GridRecovery</c> for every step.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class RecoveryPageTests
{
    private const string Token = "correct-horse-battery";
    private const int Keys = 100;

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_last_of_three_silos_renews_the_metadata_and_accepts_the_loss()
    {
        Assert.True(Browser.IsInstalled, "This test needs Chromium: apt-get install chromium chromium-driver");
        using TemporaryDirectory home = new();
        string[] settings =
            ["--Clustering:Provider=Embedded", "--Grid:ShardCount=12", "--Grid:Replicas=1", "--Grid:BootstrapSilos=3", $"--Admin:Token={Token}"];
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("cluster"), 3, [.. settings, GridProcesses.NoFreezes]);
        ClusterStatus before = await cluster.UntilAsync("three silos vote and hold the shards", Until.Limit, static status =>
            GridProcesses.IsWhole(status, copies: 2) && status.Records?.Keepers.Count(VoterStates.CanVote) == 3
            && status.Rebalance is { Left: 0 });
        string survivor = before.Silos.Single(static silo => silo.Name == "silo-0").Address;
        int lost = before.Shards.Count(shard => !shard.InSync.Contains(survivor));
        Assert.InRange(lost, 1, before.Shards.Count - 1);
        IKeyspace<int, int> numbers = cluster.Grid.GetKeyspace<int, int>("numbers");
        await numbers.SetManyAsync([.. Enumerable.Range(0, Keys).Select(static i => KeyValuePair.Create(i, i))], cancellationToken: Ending);

        // Freezing first keeps either silo from outliving the other long enough to replace its copies.
        cluster.Silo(1).Freeze();
        cluster.Silo(2).Kill();
        cluster.Silo(1).Kill();
        await using Browser browser = await Browser.StartAsync(home.Sub("browser"));
        await browser.GoAsync($"http://127.0.0.1:{cluster.HttpPort(0)}/");
        await ConfirmAsync(browser, "#no-quorum button", "Unlock actions", Token);
        await ConfirmAsync(browser, "#no-quorum button", "1 of the 3 metadata voters can vote", "2");
        await cluster.UntilAsync("only the lost shards have no primary", Until.Limit, status =>
            status.Shards.Count(static shard => shard.Lost) == lost && status.Shards.Count(static shard => shard.Primary is null) == lost);
        await ConfirmAsync(browser, "#unserved button", "would restart empty", $"{lost}");

        await cluster.UntilAsync("all shards are served", Until.Limit, static status =>
            status.Shards.All(static shard => shard.Primary is not null));
        int kept = 0;
        for (int key = 0; key < Keys; key++)
            kept += (await numbers.GetAsync(key, cancellationToken: Ending)).OrElse(-1) == key ? 1 : 0;
        Assert.InRange(kept, 1, Keys - 1);
    }

    private static async Task ConfirmAsync(Browser browser, string button, string text, string input)
    {
        await browser.UntilAsync($"{button} is clicked", $"const button = document.querySelector('{button}'); button?.click(); return !!button");
        await browser.UntilAsync($"the dialog says '{text}'", $"return document.querySelector('#dialog').innerText.includes('{text}')");
        await browser.PictureAsync("recovery");
        await browser.TypeAsync("#dialog-field", input);
        await browser.ClickAsync("#dialog-confirm");
        await browser.UntilAsync("the dialog has closed", "return !document.querySelector('#dialog').open");
    }
}
