using System.Text;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Regions;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;
using Grid.Storage;
using Grid.Storage.Snapshots;
using Grid.Tests.Regions.Simulated;
using Xunit;

namespace Grid.Tests.Regions;

/// <summary>Clusters of different releases follow each other, and positions are stored, so these bytes never change.</summary>
public sealed class RegionFormatTests
{
    [Fact]
    public void A_position_has_its_golden_bytes()
    {
        const string Golden = "01" + "0700000000000000" + "0900000000200000" + "AC02" + "03" + "0400000000000000" + "0500000000000000" + "01";
        SourcePosition position = new(7, EntryVersion.Pack(2, 9), 300, [new OpenPrepare(new TransactionId(3, 4), 5, IsApplied: true)]);
        Assert.Equal(Golden, Convert.ToHexString(position.ToArray()));
        Assert.Equal(Golden, Convert.ToHexString(SourcePosition.Read(Convert.FromHexString(Golden)).ToArray()));
    }

    [Fact]
    public void A_run_has_its_golden_bytes()
    {
        (PooledBuffer changes, PooledBuffer steps, PooledBuffer runs) = (PooledBuffer.Rent(64), PooledBuffer.Rent(64), PooledBuffer.Rent(64));
        new NamedChange("a"u8, new KeyChange { Kind = KeyChangeKind.Set, Keyspace = 9, Key = "k"u8, ExpiryUnixMs = 5, Body = "v"u8 }).Write(changes);
        ChangeStep.Write(steps, ChangeStepKind.Prepare, 8, changes.Span, new TransactionId(3, 4));
        new ChangeRun(1, 6, 8, 2, 0, steps.Memory).Write(runs);
        Assert.Equal(
            "01" + "0600000000000000" + "0800000000000000" + "0200" + "1C"
                + "03" + "0800000000000000" + "03" + "0400000000000000" + "09" + "01610100016B050176",
            Convert.ToHexString(runs.Span));
        Array.ForEach([changes, steps, runs], static buffer => buffer.Release());
    }

    [Fact]
    public void A_fingerprint_has_its_golden_value()
    {
        using ModelShard shard = new(0, new PagePool(), new Random(1));
        shard.Commit(shard.Evaluate(static call => call.Open(ModelShard.Data, "key"u8).SetString("value"u8)));
        using RandomAccessSnapshot snapshot = new(shard.Copy.Store, shard.Copy.Store.LastVersion);
        List<EntryPrint> entries = [];
        Assert.All(new ContentReader(snapshot, salt: 1).List(new RangePage(ModelShard.Data, 1, 0, 2), [true, true], entries), Assert.True);
        Assert.Equal(("key", 14718516235654301235UL), (Encoding.UTF8.GetString(Assert.Single(entries).Key), entries[0].Fingerprint));
    }

    [Fact]
    public void A_links_state_has_its_golden_text()
    {
        const string Golden = """{"branchId":1,"successor":{"follower":"f","run":2,"number":3},"isFrozen":true,"seeds":["AQ=="]}""";
        Assert.Equal(Golden, new RegionState { BranchId = 1, Successor = new SwitchAttempt("f", 2, 3), IsFrozen = true, Seeds = [[1]] }.ToJson());
        Assert.Equal(Golden, RegionState.Of(new FollowLink { Source = "grids://east", SourceState = Golden }).ToJson());
        Assert.Equal(new RegionState(), RegionState.Of(new FollowLink { Source = "redis://east", SourceState = "not JSON" }));
    }

    [Theory]
    [InlineData("grid://east", "east:30000 grid False ")]
    [InlineData("grids://[::1]:31000/Shop/?name=grid.example.com", "[::1]:31000 Shop True grid.example.com")]
    public void An_address_has_defaults(string text, string expected)
    {
        RegionUrl url = RegionUrl.Parse(text);
        Assert.Equal(expected, $"{url.Gateway} {url.ClusterId} {url.IsEncrypted} {url.ServerName}");
    }

    [Theory]
    [InlineData("grid://")]
    [InlineData("redis://east")]
    [InlineData("grid://east/a/b")]
    [InlineData("grid://east?cluster=a")]
    [InlineData("grid://user:secret@east")]
    public void An_invalid_address_is_rejected_without_quoting_it(string text) =>
        Assert.DoesNotContain("east", Assert.Throws<FollowException>(() => RegionUrl.Parse(text)).Message, StringComparison.Ordinal);
}
