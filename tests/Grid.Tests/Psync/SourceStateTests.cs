using Grid.Following.Links;
using Grid.Following.Psync;
using Grid.Formats.Buffers;
using Grid.Formats.Rdb;
using Grid.Tests.Following;
using Xunit;

namespace Grid.Tests.Psync;

public sealed class SourceStateTests
{
    [Theory]
    [InlineData("new", 900, true)]
    [InlineData("new", 901, false)]
    [InlineData("old", 500, true)]
    [InlineData("old", 501, false)]
    [InlineData("other", 1, false)]
    public void A_promoted_replica_has_its_former_primarys_stream_only_up_to_the_promotion(string id, long offset, bool expected) => Assert.Equal(
        expected,
        new SourceInfo("master_replid:new\r\nmaster_replid2:old\r\nmaster_repl_offset:900\r\nsecond_repl_offset:501\r\n").HasHistory(id, offset));

    [Fact]
    public void The_stored_position_and_stream_name_never_change()
    {
        Assert.Equal("0201000000000000030000006964", Convert.ToHexString(new StreamPosition(258, new StreamContext("id", 3).ToArray()).ToArray()));
        SourceSettings settings = new(new RecordingTarget().Link);
        Assert.Equal("e275858262365c7c", PrimaryFollower.StreamNameOf(settings, new SourcePrimary(default, "0-99")));
    }

    [Fact]
    public void A_cluster_has_a_primary_for_each_set_of_slots()
    {
        const string Nodes = """
            b ::1:7001@17001,second.example master - 0 0 2 connected 8192-16383
            a :7000@17000 myself,master - 0 0 1 connected 0-8190 8191
            c 10.0.0.3:7002@17002 slave a 0 0 1 connected
            d :0@0 master,fail,noaddr - 0 0 1 disconnected
            """;
        ClusterMap map = ClusterMap.Parse(Nodes, new SourceAddress("seed", 7000), usesTls: false);
        Assert.Equal(["seed:7000", "[::1]:7001"], map.Primaries.Select(static primary => primary.Address.ToString()));
        Assert.Equal(map.Nodes, SourceAddress.ParseList(string.Join(',', map.Nodes)));
        Assert.Equal([false, true], map.Primaries.Select(static primary => primary.Owns("foo"u8)));
        Assert.Equal([true, false], map.Primaries.Select(static primary => primary.HasFunctions));
        Assert.False(map.IsResharding);
        Assert.Equal("second.example", ClusterMap.Parse(Nodes, default, usesTls: true).Primaries[1].Address.Host);
        Assert.True(ClusterMap.Parse(Nodes.Replace(" 8191", " 8191 [8191->-b]", StringComparison.Ordinal), default, usesTls: false).IsResharding);
    }

    [Theory]
    [InlineData("redis://host/1", "0=a")]
    [InlineData("redis://host", "a")]
    [InlineData("redis://host", "0=a,0=b")]
    [InlineData("redis://host", "0=a,1=a")]
    [InlineData("redis://host", "0=grid.functions")]
    public void Invalid_settings_are_rejected(string url, string databases) =>
        Assert.Throws<FollowException>(() => new SourceSettings(new FollowLink { Source = url, Options = { ["databases"] = databases } }));

    [Theory]
    [InlineData("redis://host", "ca", "PEM", "rediss://")]
    [InlineData("rediss://host", "key", "PEM", "--source-cert")]
    [InlineData("redis://host", "pasword", "secret", "user, password")]
    [InlineData("redis://host", "credentials", "../other", "not by a path")]
    [InlineData("redis://host", "credentials", "..", "not by a path")]
    [InlineData("redis://host", "credentials", "/other", "not by a path")]
    public void A_secret_that_cannot_be_used_is_rejected(string url, string name, string value, string advice) => Assert.Contains(
        advice, Assert.Throws<FollowException>(() => new SourceSettings(new FollowLink { Source = url, Secrets = { [name] = value } })).Message);

    [Fact]
    public void A_pending_entry_counts_in_a_comparison_unless_it_was_deleted_from_its_stream()
    {
        using LinkRig rig = new();
        DigestAfter("XADD 0s 1 f v", "XADD 0s 2 f v", "XGROUP CREATE 0s g 0", "XREADGROUP GROUP g c STREAMS 0s >");
        EntryDigest source = DigestAfter("XDEL 0s 1");
        Assert.Null(source.Describe(DigestAfter("XACK 0s g 1"), comparesTimes: true));
        Assert.Equal("has another value", source.Describe(DigestAfter("XACK 0s g 2"), comparesTimes: true));

        EntryDigest DigestAfter(params string[] commands)
        {
            Array.ForEach(commands, command => rig.Run(command, "other"));
            return EntryDigest.Of(rig.Run("DUMP 0s", "other"), expiryUnixMs: null, nowMs: 0);
        }
    }

    [Fact]
    public void The_lag_is_the_age_of_the_latest_applied_sample()
    {
        LagMeter meter = new(startedAt: 1);
        meter.Add(timestamp: 10, offset: 100);
        meter.Add(timestamp: 20, offset: 300);
        Assert.Equal((1, 201), meter.Measure(applied: 99));
        Assert.Equal((10, 1), meter.Measure(applied: 299));
        Assert.Equal((20, 0), meter.Measure(applied: 400));
    }

    [Fact]
    public void A_key_that_expires_between_the_two_reads_does_not_differ()
    {
        PooledBuffer dump = PooledBuffer.Rent(64);
        dump.Write("\0\u0001v"u8);
        DumpPayload.Seal(dump, version: 9);
        EntryDigest source = EntryDigest.Of(dump.Span, expiryUnixMs: 1000, nowMs: 900);
        Assert.Equal("is missing in Grid", new KeyPair([], source, Local: default, ReadAtMs: 999).Describe(comparesTimes: true));
        Assert.Null(new KeyPair([], source, Local: default, ReadAtMs: 1000).Describe(comparesTimes: true));
    }

    [Fact]
    public void Both_kinds_of_notification_name_a_key()
    {
        ChangedKeys changed = new();
        changed.Add("__keyspace@12__:a__:b"u8, "set"u8);
        changed.Add("__keyevent@12__:set"u8, "a__:b"u8);
        changed.Add("__keyevent@0__:expired"u8, "c"u8);
        changed.Add("__keyboard@0__:x"u8, "d"u8);
        Assert.Equal(2, changed.Writes);
        Dictionary<int, HashSet<byte[]>> taken = changed.Take();
        Assert.Equal("a__:b"u8.ToArray(), Assert.Single(taken[12]));
        Assert.Equal("c"u8.ToArray(), Assert.Single(taken[0]));
        Assert.Empty(changed.Take());
    }
}
