using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Following.Psync;
using Grid.Formats.Rdb;
using Xunit;

namespace Grid.Tests.Psync;

/// <summary>Tests the version that Grid announces to Valkey, and its report when a source aborts a snapshot.</summary>
public sealed class NewerValkeyTests
{
    /// <summary>The release of Valkey that introduced each RDB version.</summary>
    private static readonly Dictionary<int, string> Releases = new() { [80] = "9.0.0", [81] = "9.2.0" };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("9.2.7", "client-output-buffer-limit")]
    [InlineData("10.0.0", "Valkey 10.0.0 aborts each snapshot")]
    public async Task Grid_requests_its_newest_format_and_explains_an_aborted_snapshot(string version, string advice)
    {
        using ScriptedServer server = new(("INFO", InfoOf(version)), ("PSYNC", "+FULLRESYNC id 0\r\n")) { ClosesAfter = "PSYNC" };
        SourceLayout layout = LayoutOf(server);
        using ReplicaLink link = await ReplicaLink.OpenAsync(layout, layout.Primaries[0], static _ => null, Token);
        Assert.Contains($"REPLCONF version {Releases[RdbFormat.NewestValkeyVersion]}", server.Commands);

        await link.ReceiveAsync(Token);
        Assert.Contains(advice, (await Assert.ThrowsAsync<IOException>(() => link.ReadSnapshotAsync(Token).AsTask())).Message);
    }

    [Theory]
    [InlineData("9.2.7", false)]
    [InlineData("9.3.0-rc1", true)]
    public async Task The_check_warns_about_a_newer_source(string version, bool warns)
    {
        using ScriptedServer server = new(("INFO", InfoOf(version)), ("PSYNC", "-ERR wrong number of arguments\r\n"));
        FollowCheck check = await new SourceCheck(LayoutOf(server), requestedMode: null).RunAsync(Token);
        Assert.Equal(warns, check.Warnings.Any(static warning => warning.Contains("newer format")));
    }

    [Fact]
    public void The_status_keeps_the_last_error_until_a_sync_has_succeeded()
    {
        LinkProgress progress = new(TimeProvider.System);
        FollowLink link = new() { Name = "a" };
        progress.OnRunEnded("aborted");
        progress.Report(new FollowProgress(FollowState.Syncing));
        Assert.Equal("aborted", progress.StatusOf(link, "silo").Error);
        progress.Report(new FollowProgress(FollowState.Streaming));
        Assert.Null(progress.StatusOf(link, "silo").Error);
    }

    private static string InfoOf(string version) => ScriptedServer.Bulk($"redis_version:7.2.4\r\nvalkey_version:{version}");

    private static SourceLayout LayoutOf(ScriptedServer server)
    {
        SourceSettings settings = new(new RecordingTarget().Link with { Source = $"redis://{server.Address}" });
        return new SourceLayout(settings, [new SourcePrimary(server.Address, Slots: "")], [], new Version());
    }
}
