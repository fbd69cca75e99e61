using System.Text;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Following.Links;
using Grid.Following.Psync;
using Grid.Tests.Following;
using Xunit;

namespace Grid.Tests.Psync;

/// <summary>What one run of a link does with a source that follows a script.</summary>
public sealed class RedisSessionTests
{
    private static readonly (string, string) Loading = ("INFO", "-LOADING The server is loading\r\n");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Reads_are_rejected_while_the_source_is_down_only_if_a_shard_has_lost_its_position(bool isLost)
    {
        using ScriptedServer source = new(Loading);
        using LinkRig rig = await StartAsync(source);
        if (isLost)
            rig.Shards.RestartFromDisk(shard: 1, kept: 0.01);
        await rig.ChangeInRunAsync(rig.Target.Link, static link => link);
        await Assert.ThrowsAsync<IOException>(() => RunAsync(rig));
        Assert.Equal(isLost, rig.Run("GET 0a").AsSpan().StartsWith("LOADING"u8));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_nodes_of_a_cluster_are_asked_only_while_the_link_has_the_same_url(bool isSameUrl)
    {
        using ScriptedServer source = new(Loading), node = new(Loading);
        using LinkRig rig = await StartAsync(source, $"redis://{(isSameUrl ? source : node).Address} {node.Address}");
        await Assert.ThrowsAsync<IOException>(() => RunAsync(rig));
        Assert.Equal(isSameUrl, !node.Commands.IsEmpty);
    }

    [Fact]
    public async Task A_scan_leaves_out_the_keys_that_a_node_holds_outside_its_slots()
    {
        using ScriptedServer source = new(
            ("INFO", ScriptedServer.Bulk("db0:keys=2")), ("SCAN", "*2\r\n" + ScriptedServer.Bulk("0") + ScriptedServer.Words("foo", "bar")));
        SourceSettings settings = new(new RecordingTarget().Link);
        using SourceKeys keys = new(await SourceConnection.OpenAsync(settings, source.Address, Token), new Version(7, 0), TimeProvider.System);
        List<string> found = [];
        await foreach ((_, byte[][] page) in keys.ScanAsync(settings, new SourcePrimary(source.Address, Slots: "0-8191"), Token))
            found.AddRange(page.Select(Encoding.ASCII.GetString));
        Assert.Equal(["bar"], found);
    }

    [Fact]
    public async Task Each_run_reads_the_credentials_on_the_silo_again_and_stores_none()
    {
        using TemporaryFolder credentials = new();
        using ScriptedServer source = new(("AUTH", "-WRONGPASS hunter2 is not the password\r\n"));
        using LinkRig rig = await StartAsync(source);
        rig.Target.Link.Secrets["credentials"] = "old-redis";
        Directory.CreateDirectory(credentials.File("old-redis"));
        await File.WriteAllTextAsync(credentials.File("old-redis/username"), "ann\n", Token);
        foreach (string password in (string[])["hunter2", "rotated"])
        {
            await File.WriteAllTextAsync(credentials.File("old-redis/password"), password, Token);
            Exception refusal = await Assert.ThrowsAsync<SourceRefusedException>(() => RunAsync(rig, credentials.Root));
            Assert.DoesNotContain("hunter2", refusal.Message);
        }

        Assert.Equal(["AUTH ann hunter2", "INFO default", "AUTH ann rotated", "INFO default"], source.Commands);
        Assert.Single(rig.Target.Link.Secrets);
    }

    [Theory]
    [InlineData("-NOAUTH Authentication required.\r\n", "--source-password-file")]
    [InlineData("-NOPERM No permissions\r\n", "ACL SETUSER")]
    [InlineData("HTTP/1.1 400 Bad Request\r\n", "does not speak the Redis protocol")]
    public async Task A_refusal_names_its_remedy(string reply, string advice)
    {
        using ScriptedServer source = new(("INFO", reply));
        using LinkRig rig = await StartAsync(source);
        Assert.Contains(advice, (await Assert.ThrowsAsync<SourceRefusedException>(() => RunAsync(rig))).Message);
    }

    [Fact]
    public async Task The_Redis_port_of_a_Grid_is_no_source()
    {
        using ScriptedServer source = new(("INFO", ScriptedServer.Bulk("redis_version:7.2.4\r\ngrid_version:0.3.0")));
        SourceLayout layout = new(new SourceSettings(new RecordingTarget().Link), [new SourcePrimary(source.Address, Slots: "")], [], new Version());
        Assert.Contains("grid://", Assert.Single((await new SourceCheck(layout, requestedMode: null).RunAsync(Token)).Problems));
    }

    /// <summary>Returns a complete link whose shards are all at offset 100 of the stream "id".</summary>
    private static async Task<LinkRig> StartAsync(ScriptedServer source, string sourceState = "")
    {
        LinkRig rig = new($"redis://{source.Address}", sourceState);
        await rig.Target.ReadPositionsAsync(Token);
        string stream = PrimaryFollower.StreamNameOf(new SourceSettings(rig.Target.Link), new SourcePrimary(source.Address, Slots: ""));
        await CommandStream.StartAsync(rig.Target, stream, new StreamPosition(100, new StreamContext("id", 0).ToArray()), Token);
        return rig;
    }

    private static Task RunAsync(LinkRig rig, string credentialsDirectory = "") =>
        new PsyncSession(rig.Target, grid: null!, credentialsDirectory, TimeProvider.System).RunAsync(Token);
}
