using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Server;
using Grid.Server.Clusters;
using Xunit;

namespace Grid.Cluster.Tests.Admin;

/// <summary>Tests the admin page in a real browser against real silos.</summary>
[Collection(Processes.Name)]
public sealed class AdminPageTests
{
    private const string Token = "correct-horse-battery";
    private const int Shards = 12;

    /// <summary>A rate so low that one shard's sync lasts until the page has shown it. The test then removes the limit.</summary>
    private const int SyncBytesPerSecond = 1 << 20;
    private const int ValueBytes = 1 << 16;
    private const int Values = 40 * SyncBytesPerSecond / ValueBytes;
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(2);

    /// <summary>
    /// Uses one cluster to test the page's actions and then its display of data, a sync and a silo failure, which the terminal must also
    /// show.
    /// </summary>
    [Fact]
    public async Task Actions_need_the_token_and_the_page_and_the_terminal_show_the_same_cluster_syncs_and_dead_silo()
    {
        Assert.True(Browser.IsInstalled, "This test needs Chromium: apt-get install chromium chromium-driver");
        using TemporaryDirectory home = new();
        BoundSyncs(home, SyncBytesPerSecond);
        await using GridProcesses cluster = await StartAsync(home);
        await using Browser browser = await Browser.StartAsync(home.Sub("browser"));
        await ActAsync(cluster, browser);
        await DataBrowserSteps.RunAsync(cluster, browser, Page(cluster, 0, "keyspaces/browsed"), Token);
        await QueuePageSteps.RunAsync(cluster.Grid, browser);
        Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(cluster, "data/search", """{"keyspace":"browsed"}""", null));
        await FillAsync(cluster);
        await browser.GoAsync(Page(cluster, 0));
        await ShowClusterAsync(browser);
        await ShowSyncAsync(cluster, browser, home);
        await ShowDeathAsync(cluster, browser, home.Sub("top"));

        await browser.GoAsync(Page(cluster, 0, "shards/3"));
        await browser.UntilAsync("the shard has a page", "return document.querySelectorAll('#copies tbody tr').length > 0");
        await browser.PictureAsync("shard");
        await browser.GoAsync(Page(cluster, 0, "keyspaces/bench"));
        await browser.UntilAsync("the keyspace has a page", $"return document.querySelectorAll('.share').length === {Shards}");
        await browser.PictureAsync("keyspace");
        await browser.GoAsync(Page(cluster, 0, "keyspaces/much"));
        await browser.UntilAsync("the keyspace's settings are shown", "return ['1.0 GiB', 'evicts LeastRecentlyUsed, set by the cluster', 'after 48.0 h, idle for 30 min'].every(text => document.querySelector('.tiles')?.innerText.includes(text))");
        Assert.Empty(await browser.ErrorsAsync());

        cluster.Silo(0).Kill();
        await browser.UntilAsync("the page says that its silo is gone", "return document.querySelector('#unreachable')?.innerText.includes('silo-0 has not responded')");
        await browser.PictureAsync("unreachable");
    }

    private static async Task ActAsync(GridProcesses cluster, Browser browser)
    {
        ClusterStatus status = await UntilSettledAsync(cluster);
        string silo = JsonSerializer.Serialize(new { silo = status.Silos[1].Address, draining = true });
        Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(cluster, "drain", silo, null));
        Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(cluster, "drain", silo, "correct-horse-batterz"));
        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync(cluster, "drain", "{", Token));
        Assert.All((await cluster.StatusAsync()).Silos, one => Assert.False(one.Draining));

        await browser.GoAsync(Page(cluster, 0, "shards/3"));
        await browser.UntilAsync("the shard is shown", "return document.querySelectorAll('#copies tbody tr').length === 2");
        Assert.DoesNotContain("Move the primary", await browser.TextAsync("main"));
        await browser.ClickAsync("#lock");
        await browser.TypeAsync("#dialog-field", "something-else-entirely");
        await browser.ClickAsync("#dialog-confirm");
        await browser.UntilAsync("a wrong token is refused", "return document.querySelector('#dialog').innerText.includes('missing or wrong')");
        await browser.RunAsync("document.querySelector('#dialog-field').select()");
        await browser.TypeAsync("#dialog-field", Token);
        await browser.ClickAsync("#dialog-confirm");
        await browser.UntilAsync("the actions are there", "return !document.querySelector('#dialog').open && document.querySelector('main').innerText.includes('Move the primary')");

        string before = status.Shards[3].Primary!;

        // Do this in one script. If the page briefly lacks the primary's silo, the dialog offers that silo too.
        await browser.UntilAsync("the move is asked for", """
            if (!document.querySelector('#health').innerText.includes('All shards served')) return false;
            document.querySelector('main .actions button').click();
            return true;
            """);
        await browser.UntilAsync("it says what will happen", "return document.querySelector('#dialog').innerText.includes('without client errors')");
        string target = (await browser.RunAsync("return document.querySelector('#dialog-field').value")).GetString()!;
        await browser.PictureAsync("move");
        await browser.ClickAsync("#dialog-confirm");
        await cluster.UntilAsync("the primary has moved", WaitLimit, now => now.Shards[3].Primary == target);
        Assert.NotEqual(before, target);
        Assert.DoesNotContain(Token, cluster.Silo(0).Output + cluster.Silo(0).Errors, StringComparison.Ordinal);
        await Until.TrueAsync("the log tells of the wrong tokens", () => cluster.Silo(0).Output.Contains("refused, the admin token is missing or wrong", StringComparison.Ordinal));
        Assert.All(await browser.ErrorsAsync(), static error => Assert.Contains("401", error));
        await UntilSettledAsync(cluster);
    }

    private static Task<ClusterStatus> UntilSettledAsync(GridProcesses cluster) =>
        cluster.UntilAsync("nothing moves by itself any more", WaitLimit, static now => now.Rebalance is { State: "Settled", Left: 0 } && GridProcesses.IsWhole(now, copies: 2));

    /// <summary>Writes some data to every shard and a lot to the first.</summary>
    private static async Task FillAsync(GridProcesses cluster)
    {
        (await cluster.RunAsync("bench", "--mix", "set=100", "--keys", "2000", "--size", "200-800", "--outstanding", "4", "--warm-up", "0", "--seconds", "1", "--json")).Expect(0);
        byte[] value = new byte[ValueBytes];
        Random.Shared.NextBytes(value);
        await cluster.Grid.ConfigureKeyspaceAsync(
            "much",
            new KeyspaceSettings { BytesMax = 1 << 30, Eviction = KeyspaceEviction.LeastRecentlyUsed, TimeToLive = TimeSpan.FromDays(2), IdleTime = TimeSpan.FromMinutes(30) },
            TestContext.Current.CancellationToken);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("much");
        foreach (byte[] key in Enumerable.Range(0, int.MaxValue).Select(static i => Encoding.UTF8.GetBytes($"{i}")).Where(static key => ShardHash.Shard(key, Shards) == 0).Take(Values))
            await keyspace.SetAsync(key, value, cancellationToken: TestContext.Current.CancellationToken);
    }

    private static async Task ShowClusterAsync(Browser browser)
    {
        await browser.UntilAsync("all is drawn", $"return document.querySelectorAll('.silo').length === 3 && document.querySelectorAll('.silo .shard').length === {2 * Shards}");
        await browser.UntilAsync("operations have a curve", "return (document.querySelector('.chart path.line')?.getAttribute('d') ?? '').length > 20");
        await browser.UntilAsync("all is well", "return document.querySelector('#health').innerText.includes('All shards served')");
        await browser.UntilAsync("the keyspace is listed", "return document.querySelector('#keyspaces')?.innerText.includes('bench')");
        await browser.UntilAsync("the metadata voters are shown", "return document.querySelector('#records')?.innerText.startsWith('Metadata: stored on silo-0, silo-1 and silo-2, quorum 2; in memory.')");
        await browser.UntilAsync("large keys have no names", "return document.querySelector('#large-keys')?.innerText.includes('much/…')");
        await browser.UntilAsync("both zones are drawn", "return document.querySelectorAll('.zone:not(.plain)').length === 2");
        Assert.Equal("rgb(246, 247, 249)", await BackgroundAsync(browser, "light"));
        await browser.PictureAsync("cluster-light");
        Assert.Equal("rgb(15, 20, 26)", await BackgroundAsync(browser, "dark"));
        await browser.PictureAsync("cluster-dark");

        // Two samples in one second and none in the next must show neither a peak nor a gap.
        Assert.Equal("3,3,3", (await browser.RunAsync("""
            return import('/assets/charts.js').then(charts => {
              const silo = (...times) => ({ samples: times.map(ms => ({ ms, one: ms === 1010 ? 9 : 1 })) });
              const sums = charts.sum(new Map([['a', silo(0, 1010, 1990, 3000, 4000)], ['b', { samples: [0, 1000, 2000, 3000, 4000].map(ms => ({ ms, one: 2 })) }]]), sample => sample.one);
              return sums.map(point => point[1]).join();
            });
            """)).GetString());
    }

    /// <summary>Checks that the page shows a full sync without being reloaded.</summary>
    private static async Task ShowSyncAsync(GridProcesses cluster, Browser browser, TemporaryDirectory home)
    {
        await browser.RunAsync("window.stays = true");
        ClusterStatus status = null!;
        string replica = "";
        string? problem = null;
        await Until.AnswersAsync(
            "a replica is dropped",
            async () =>
            {
                status = await UntilSettledAsync(cluster);
                replica = status.Shards[0].InSync.First(silo => silo != status.Shards[0].Primary);
                return (problem = await cluster.Operator.DropReplicaAsync(0, replica)) is null;
            },
            () => problem ?? "");
        await browser.UntilAsync("the sync has a row, and gets on", $$"""
            const row = document.querySelector('#syncs tbody tr');
            if (!row) return false;
            const part = Number(row.querySelector('[role=progressbar]').getAttribute('aria-valuenow'));
            const first = window.firstPart ??= part, cells = [...row.querySelectorAll('td')].map(cell => cell.innerText);
            return part > first && part < 100 && row.querySelector('th a').getAttribute('href') === '/shards/0' && cells[0] === '{{SiloNames.Of(status, status.Shards[0].Primary!)}}' && cells[1] === '{{SiloNames.Of(status, replica)}}'
                && / of /.test(cells[3]) && /B\/s$/.test(cells[4]) && /^\d+ %$/.test(cells[5]) && / s$/.test(cells[6]) && document.querySelector('.silo .shard.loading') !== null;
            """);
        await browser.PictureAsync("sync");
        BoundSyncs(home, 0);
        await browser.UntilAsync("the table of syncs is gone with the last one", "return document.querySelector('#syncs') === null");
        await browser.UntilAsync("the sync is among the events", "return document.querySelector('#events').innerText.includes('full sync done') && document.querySelector('#events').innerText.includes('Copy dropped') && window.stays");
    }

    /// <summary>
    /// Checks that the page, <c>grid events</c> and <c>grid top</c> report a silo failure live, and that the two commands also report it
    /// afterward.
    /// </summary>
    private static async Task ShowDeathAsync(GridProcesses cluster, Browser browser, string folder)
    {
        ChildProcess follower = cluster.Start("events", "--follow", "--json", "--most", "2000");
        await Until.TrueAsync("earlier events are printed", () => follower.Output.Contains("SiloJoined", StringComparison.Ordinal));
        await using ChildProcess live = ChildProcess.Start("script", ["-qec", $"stty cols 80 rows 50; {cluster.CommandLine("top")}", "/dev/null"], folder);
        await Until.TrueAsync(() => Pictures(live.Output).Length > 3 && Rows(live.Output).Contains("silo-2"), () => $"the view was not redrawn, and its last state is: {live.Errors}{live.Output}");

        // The dropped copy may be loaded but not in sync yet, so killing the other copy would lose the shard.
        await UntilSettledAsync(cluster);
        cluster.Silo(2).Kill();
        await browser.UntilAsync("the dead silo is shown", "return document.querySelector('.silo.dead')?.dataset.silo === 'silo-2' && document.querySelector('#health').innerText.includes('lost')");
        await browser.UntilAsync("the failovers are shown", "return document.querySelector('#events').innerText.includes('Failover') && document.querySelector('#events').innerText.includes('silo-2 is dead')");
        await browser.PictureAsync("silo-dead");
        await Until.TrueAsync("the follower tells of the death", () => follower.Output.Contains("SiloDead", StringComparison.Ordinal) && follower.Output.Contains("Failover", StringComparison.Ordinal));

        // The screen refreshes once a second and shows only the newest events, so the failovers may have scrolled away.
        await Until.TrueAsync("the picture does without the silo", () => !Rows(live.Output).Contains("silo-2"));
        Interrupt(live);
        follower.Interrupt();
        Assert.Equal(0, await follower.ExitAsync(WaitLimit));
        Assert.Equal(0, await live.ExitAsync(WaitLimit));
        string[] followed = [.. follower.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => JsonDocument.Parse(line).RootElement).Select(static line => $"{line.GetProperty("silo")} {line.GetProperty("number")}")];
        Assert.Equal(followed.Length, followed.Distinct().Count());
        await cluster.UntilAsync("the silo is dead", WaitLimit, status => status.Silos.Count == 2 && GridProcesses.IsWhole(status, copies: 2));
        string[] kinds = [];
        await Until.AnswersAsync("the tool tells of the death, failovers and syncs", async () =>
        {
            // The events of a silo that does not respond within a second are missing.
            string[] lines = (await cluster.RunAsync("events", "--json", "--most", "2000")).Expect(0).Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
            kinds = [.. lines.Select(static line => JsonDocument.Parse(line).RootElement.GetProperty("kind").GetString()!)];
            return kinds.Contains("SiloDead") && kinds.Contains("Failover") && kinds.Contains("SyncEnded");
        });
        Assert.Single(kinds, "SiloDead");
        string ofShard = (await cluster.RunAsync("events", "--shard", "3", "--since", "10m")).Expect(0).Output;
        Assert.All(ofShard.Split('\n', StringSplitOptions.RemoveEmptyEntries), line => Assert.Contains("shard 3 ", line));
        string top = "";
        await Until.AnswersAsync(
            "all shards are served",
            async () => (top = (await cluster.RunAsync("top", "--once")).Expect(0).Output).Contains(string.Create(CultureInfo.InvariantCulture, $"{Shards}/{Shards} shards served"), StringComparison.Ordinal),
            () => top);
        Assert.Contains("silo-1", top);
        Assert.Contains("Recent events", top);
        Assert.DoesNotContain("\u001b[", top);
    }

    /// <summary>Splits terminal output into frames. The last one may be incomplete.</summary>
    private static string[] Pictures(string output) => output.Split("shards served");

    /// <summary>Returns the silos in the table of the last complete frame.</summary>
    private static string[] Rows(string output) =>
        [.. Pictures(output)[^2].Split("Recent events")[0].Split('\n').Select(static line => line.Trim().Split(' ')[0]).Where(static word => word.StartsWith("silo-", StringComparison.Ordinal))];

    /// <summary>Sends Ctrl+C to the command that the terminal runs.</summary>
    private static void Interrupt(ChildProcess terminal)
    {
        string child = File.ReadAllText($"/proc/{terminal.Id}/task/{terminal.Id}/children").Split(' ')[0];
        using System.Diagnostics.Process kill = System.Diagnostics.Process.Start("kill", ["-INT", child]);
        kill.WaitForExit();
    }

    /// <summary>Writes the shipped configuration file with a sync rate limit. The silos poll the file for changes.</summary>
    private static void BoundSyncs(TemporaryDirectory home, long bytesPerSecond)
    {
        JsonObject settings = ConfigurationPagesTests.Parse(Path.Combine(ConfigurationPagesTests.Root(), "silo.json"));
        settings["Grid"]!["SyncBytesPerSecondMax"] = bytesPerSecond;
        string sibling = Path.Combine(home.Sub("settings"), "silo.json");
        File.WriteAllText(sibling, settings.ToJsonString());
        File.Move(sibling, Path.Combine(home.Sub("grid"), "silo.json"), overwrite: true);
    }

    /// <summary>Starts three silos in two zones, each with primaries.</summary>
    private static Task<GridProcesses> StartAsync(TemporaryDirectory home) => GridProcesses.StartAsync(
        home.Sub("grid"),
        2,
        [
            $"--Grid:ShardCount={Shards}", "--Grid:BootstrapSilos=3", "--Grid:RebalanceDelayMs=200", "--Silo:Zone=north", $"--Admin:Token={Token}", "--Admin:DataAccess=Write",
            "--Grid:Compression=None", "--Grid:SnapshotChunkBytes=131072", GridProcesses.NoFreezes,
        ],
        async cluster =>
        {
            cluster.StartSilo(null, "--Silo:Zone=south");
            await cluster.UntilAsync("three silos have all shards", WaitLimit, status => status.Silos.Count == 3 && GridProcesses.IsWhole(status, copies: 2) && status.Silos.All(silo => silo.State == "Active" && status.Shards.Any(shard => shard.Primary == silo.Address)));
        });

    private static string Page(GridProcesses cluster, int silo, string path = "") => $"http://127.0.0.1:{cluster.HttpPort(silo)}/{path}";

    private static async Task<string> BackgroundAsync(Browser browser, string scheme)
    {
        await browser.PreferAsync(scheme);
        return (await browser.RunAsync("return getComputedStyle(document.documentElement).backgroundColor")).GetString()!;
    }

    private static async Task<HttpStatusCode> PostAsync(GridProcesses cluster, string action, string body, string? token)
    {
        using HttpClient http = new();
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri($"http://127.0.0.1:{cluster.HttpPort(0)}/api/actions/{action}")) { Content = new StringContent(body, Encoding.UTF8, "application/json") };
        if (token is not null)
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        using HttpResponseMessage answer = await http.SendAsync(request, TestContext.Current.CancellationToken);
        return answer.StatusCode;
    }
}
