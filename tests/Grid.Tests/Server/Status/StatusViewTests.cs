using Grid.Admin;
using Grid.Client.Contracts.Operator;
using Grid.Server.Commands.Status;
using Grid.Silo.Metadata.Consensus;
using Spectre.Console;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Server.Status;

/// <summary>Tests how <c>grid status</c> displays syncs and faults.</summary>
public sealed class StatusViewTests
{
    private const string B = "127.0.0.1:11112@7";
    private const string C = "127.0.0.1:11113@7";

    [Fact]
    public void A_shard_with_a_primary_is_online_even_if_it_lacks_a_replica()
    {
        ShardStatus healthy = Shard(0, null);
        ShardStatus alone = Shard(1, null) with { InSync = ["a"] };
        ShardStatus offline = Shard(2, null) with { Primary = null };
        Assert.Contains("2 shards, all online, 1 under-replicated (", Render(healthy, alone));
        Assert.Contains("2 shards, 1 online (", Render(healthy, offline));
    }

    [Fact]
    public void The_decisions_of_the_last_windows_are_shown_after_the_syncs()
    {
        string text = Render(
            Shard(0, Window("lz4", "every_member_decodes")),
            Shard(1, Window("none", "member_cannot_decode") with { CannotDecode = [B] }),
            Shard(2, Window("lz4", "every_member_decodes")),
            Shard(3, Window("lz4", "every_member_decodes") with { LeftForNext = [B, C] }),
            Shard(4, null));
        Assert.Contains("Last full syncs: lz4, supported by all members (2 shards); uncompressed, beta cannot decode lz4 (shard 1); lz4, supported by all members, beta and gamma deferred to the next sync (shard 3).", text, StringComparison.Ordinal);
    }

    [Fact]
    public void Status_shows_the_cohort_transport_and_channel_and_both_parts_of_a_split()
    {
        SyncWindowStatus lz4 = Window("lz4", "every_member_decodes") with { Transport = "diskless", SingleChannel = [] };
        SyncWindowStatus plain = Window("none", "member_cannot_decode") with { Members = [C], CannotDecode = [C] };
        string text = Render(
            Shard(0, lz4 with { Members = [B, C], Transport = "disk", SingleChannel = [C] }),
            Shard(1, lz4 with { SplitFrom = plain }));
        Assert.Contains("lz4, supported by all members, cohort of 2, disk, single channel for gamma (1 shard)", text, StringComparison.Ordinal);
        Assert.Contains("split into uncompressed for gamma and lz4 for beta, diskless, dual channel (shard 1)", text, StringComparison.Ordinal);
    }

    [Fact]
    public void Status_shows_a_delta_sync() => Assert.Contains(
        "only the differences (delta sync), lz4 (1 shard)",
        Render(Shard(0, Window("lz4", "every_member_decodes") with { Transport = "delta" })),
        StringComparison.Ordinal);

    [Fact]
    public void Status_names_the_silo_that_attracts_the_primaries()
    {
        ClusterStatus status = new() { Silos = [Silo("a", "alpha"), Silo(B, "beta")], Shards = [Shard(0, null)], Replicas = 1, Warnings = [] };
        Assert.DoesNotContain("attracts", Render(status), StringComparison.Ordinal);

        RebalanceStatus rebalance = new() { Leader = "a", State = "Settled", Affinity = B };
        Assert.Contains("Silo beta attracts the primaries", Render(status with { Rebalance = rebalance }), StringComparison.Ordinal);
    }

    [Fact]
    public void Without_a_sync_no_sync_is_reported() =>
        Assert.DoesNotContain("Last full syncs", Render(Shard(0, null)), StringComparison.Ordinal);

    [Theory]
    [InlineData(false, "lz4, 48% saved")]
    [InlineData(true, "lz4 for bulk writes, 48% saved")]
    public void A_replica_shows_what_its_link_compresses_and_saves(bool isBulkOnly, string expected)
    {
        ShardStatus shard = Shard(0, null) with
        {
            Copies = [new CopyStatus { Shard = 0, Silo = B, CopyId = "1", State = "Complete", Phase = "Following" }],
            Links = [new() { Silo = B, Phase = "Online", Codec = "lz4", CompressesBulkOnly = isBulkOnly, RawBytes = 100, WireBytes = 52 }],
        };
        Assert.Contains(expected, Render(shard), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, "beta faulted online")]
    [InlineData(5, "beta faulted syncing")]
    public void A_faulted_replica_is_marked_whatever_it_does(long loadedBytes, string expected)
    {
        ShardStatus shard = Shard(0, Window("none", "member_cannot_decode")) with
        {
            Copies = [new CopyStatus { Shard = 0, Silo = B, CopyId = "1", State = "Complete", Phase = "Following", LoadedRawBytes = loadedBytes, Faulted = true, Fault = "a block's checksum differs" }],
        };
        Assert.Contains(expected, Render(shard), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Votes", "Votes", "Metadata: stored on alpha, beta and gamma, quorum 2; in memory.", "good", 0)]
    [InlineData("Votes", "Away", "Metadata: stored on alpha, beta and gamma (away), quorum 2; in memory.", "warn", 1)]
    [InlineData("Forgot", "Away", "Metadata: stored on alpha, beta (restarted without its state) and gamma (away), quorum of 2 lost; in memory.", "bad", 1)]
    public void The_voters_take_one_line_and_a_lack_of_redundancy_is_a_warning(string second, string third, string line, string severity, int warnings)
    {
        RecordsStatus records = new() { Keepers = [Voter("127.0.0.1:11111", "Votes"), Voter("127.0.0.1:11112", second), Voter("127.0.0.1:11113", third)], Majority = 2 };
        ClusterStatus status = new() { Silos = [Silo("127.0.0.1:11111@7", "alpha"), Silo(B, "beta"), Silo(C, "gamma")], Shards = [], Replicas = 1, Warnings = [], Records = records };
        Assert.Equal(new RecordsLine(line, severity), RecordsLine.Of(status));
        string[] printed = [.. RegisterWarnings.Of(records)];
        Assert.Equal(warnings, printed.Length);
        Assert.All(printed, warning => Assert.Contains(severity == "bad" ? "reads and writes continue" : "no shard can fail over", warning, StringComparison.Ordinal));
    }

    [Fact]
    public void Disks_that_keep_the_records_are_named_where_not_all_do()
    {
        RecordsStatus records = new() { Keepers = [Voter("127.0.0.1:11111", "Votes") with { Durable = true }, Voter("127.0.0.1:11119", "Votes")], Majority = 2 };
        ClusterStatus status = new() { Silos = [Silo("127.0.0.1:11111@7", "alpha")], Shards = [], Replicas = 1, Warnings = [], Records = records };
        Assert.Equal("Metadata: stored on alpha and 127.0.0.1:11119, quorum 2; on disk at alpha only.", RecordsLine.Of(status)!.Text);
    }

    [Fact]
    public void The_usage_of_silos_and_keyspaces_is_shown_where_there_are_limits()
    {
        string text = Render(new ClusterStatus
        {
            Silos = [Silo("a", "alpha") with { MemoryBytes = 3 << 20, MemoryBytesMax = 64 << 20 }, Silo(B, "beta")],
            Shards = [],
            Replicas = 1,
            Warnings = [],
            Limited =
            [
                new() { Name = "pages", Entries = 1500, Bytes = 2 << 20, BytesMax = 4 << 20, Eviction = "LeastRecentlyUsed", Evicted = 70 },
                new() { Name = "sessions", TimeToLive = TimeSpan.FromDays(2), IdleTime = TimeSpan.FromMinutes(90), SettingsVersion = 3 },
            ],
        });
        Assert.Contains("3 MiB of 64 MiB", text, StringComparison.Ordinal);
        Assert.Contains("no limit", text, StringComparison.Ordinal);
        Assert.Matches(@"pages +1,500 +2 MiB of 4 MiB +70 +LeastRecentlyUsed +configuration", text);
        Assert.Matches("sessions .* None +2d, idle 90m +the cluster", text);
        Assert.DoesNotContain("Memory", Render(Shard(0, null)), StringComparison.Ordinal);
    }

    [Fact]
    public void Status_sums_up_both_streams_and_the_handoffs_of_the_last_syncs()
    {
        SyncWindowStatus window = Window("lz4", "every_member_decodes") with { OpenMs = 12, RawBytes = 4 << 20, WireBytes = 1 << 20 };
        LinkStatus link = new() { Silo = B, Phase = "Online", Codec = "lz4", Channel = "shared_link", StreamedMutations = 5 };

        string text = Render(
            Shard(0, window) with { Links = [link, link with { Silo = C }] },
            Shard(1, window with { Members = [B, C] }) with { Links = [link, link with { Silo = C, Channel = "command_stream" }] },
            Shard(2, window) with { Links = [link with { Phase = "Waiting", Channel = "command_stream" }] });

        Assert.Matches(@"at most 12 ms\s+Snapshot stream: 12 MiB sent as 3 MiB, 75% saved", text);
        Assert.Matches(@"Command stream: +15 mutations.*\s+Handoff: +2 of 3 replicas", text);
    }

    private static RecordKeeper Voter(string address, string state) => new() { Address = address, State = state };

    private static SyncWindowStatus Window(string codec, string reason) => new() { Codec = codec, Reason = reason, Members = [B] };

    private static ShardStatus Shard(int number, SyncWindowStatus? window) =>
        new() { Shard = number, Primary = "a", InSync = ["a", B], Window = window, LastWindow = window is null ? "" : "as decided" };

    private static string Render(params ShardStatus[] shards) => Render(new ClusterStatus
    {
        Silos = [Silo("a", "alpha"), Silo(B, "beta"), Silo(C, "gamma")],
        Shards = shards,
        Replicas = 1,
        Warnings = [],
    });

    private static string Render(ClusterStatus status)
    {
        using StringWriter text = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Ansi = AnsiSupport.No, ColorSystem = ColorSystemSupport.NoColors, Interactive = InteractionSupport.No, Out = new AnsiConsoleOutput(text) });
        console.Profile.Width = 400;
        console.Write(new StatusView(all: true).Render(status));
        return text.ToString();
    }

    private static SiloStatus Silo(string address, string name) => new() { Address = address, Name = name, State = "Active" };
}
