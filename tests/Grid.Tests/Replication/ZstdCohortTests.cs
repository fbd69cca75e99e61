using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Tests.Replication.Rigs;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Tests Zstandard in a cluster with silos that advertise only LZ4. Each replica must get a codec that it can decode.</summary>
public sealed class ZstdCohortTests
{
    private const ReplicaCapabilities Old = ReplicaCapabilities.Lz4 | ReplicaCapabilities.DualChannel;
    private const ReplicaCapabilities New = Old | ReplicaCapabilities.Zstd;
    private const ReplicaCapabilities Plain = ReplicaCapabilities.DualChannel;

    [Theory]
    [InlineData(VcsCodec.Zstd, New, New, true, VcsCodec.Zstd, "zstd: every member decodes it")]
    [InlineData(VcsCodec.Zstd, New, Old, true, VcsCodec.Lz4, "lz4: c does not decode zstd")]
    [InlineData(VcsCodec.Zstd, Old, Old, true, VcsCodec.Lz4, "lz4: b, c do not decode zstd")]
    [InlineData(VcsCodec.Zstd, New, Plain, false, VcsCodec.Lz4, "plaintext: c does not decode lz4")]
    [InlineData(VcsCodec.Lz4, New, New, true, VcsCodec.Lz4, "lz4: every member decodes it")]
    public void A_cohort_gets_the_strongest_codec_that_every_member_decodes(VcsCodec wanted, ReplicaCapabilities b, ReplicaCapabilities c, bool compressed, VcsCodec codec, string why)
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 2, Codec = wanted });
        rig.AttachEmpty("b", b);
        rig.AttachEmpty("c", c);
        rig.Wait(200, "b", "c");
        Assert.Equal((compressed, codec), (rig.Snapshot!.Announcement.Compressed, rig.Snapshot.Announcement.Codec));
        Assert.StartsWith(why, rig.Core.LastWindow!.Text, StringComparison.Ordinal);
        LinkTraits snapshot = (LinkTraits)rig.To("b", LinkItemKind.FullSync).Single().Head.C & (LinkTraits.PackedSnapshot | LinkTraits.ZstdSnapshot);
        Assert.Equal((compressed, compressed && codec == VcsCodec.Zstd), (snapshot.HasFlag(LinkTraits.PackedSnapshot), snapshot.HasFlag(LinkTraits.ZstdSnapshot)));
    }

    [Fact]
    public void Where_mixed_cohorts_are_split_those_of_one_codec_share_a_snapshot()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 3, Codec = VcsCodec.Zstd, MixedCohort = MixedCohort.Split });
        rig.AttachEmpty("b", New);
        rig.AttachEmpty("c", Old);
        rig.AttachEmpty("d", New);
        rig.Wait(200, "b", "c", "d");
        Assert.Equal((VcsCodec.Zstd, "b d"), (rig.Snapshot!.Announcement.Codec, string.Join(' ', rig.Snapshot.Members.Select(static member => member.Silo))));
        rig.SnapshotEnds();
        Assert.Equal((VcsCodec.Lz4, "c"), (rig.Snapshot!.Announcement.Codec, string.Join(' ', rig.Snapshot.Members.Select(static member => member.Silo))));
    }

    [Fact]
    public void A_replica_loads_and_follows_with_Zstandard_alongside_one_that_gets_LZ4()
    {
        using Stage stage = new(new StageSettings { Primary = new PrimaryOptions { Replicas = 2, Codec = VcsCodec.Zstd, MixedCohort = MixedCohort.Split } });
        stage.Write(30);
        StageSilo b = stage.Join("b", change: static options => options with { Capabilities = New });
        StageSilo c = stage.Join("c");
        stage.UntilInSync("b", "c");
        stage.Write(20, "live", bytes: 3000);
        stage.Settle();
        Assert.Equal(LinkTraits.PackedCommands | LinkTraits.ZstdCommands, b.Replica!.Traits & (LinkTraits.PackedCommands | LinkTraits.ZstdCommands));
        Assert.Equal(LinkTraits.PackedCommands, c.Replica!.Traits & (LinkTraits.PackedCommands | LinkTraits.ZstdCommands));
        PrimaryLink link = stage.Primary.Core.Links.Single(static link => link.Silo == "b");
        Assert.Equal((VcsCodec.Zstd, stage.Primary.Core.LogEnd), (link.Packer!.Codec, link.Acknowledged));
        Assert.InRange(link.Packer.WireBytes, 1, link.Packer.RawBytes / 20);
        Assert.Equal(2, stage.Rounds);
    }

    [Fact]
    public void Another_codec_costs_the_links_that_it_concerns_a_partial_resync()
    {
        using Stage stage = new(new StageSettings { Primary = new PrimaryOptions { Replicas = 2 } });
        stage.Write(8);
        StageSilo b = stage.Join("b", change: static options => options with { Capabilities = New });
        StageSilo c = stage.Join("c");
        stage.UntilInSync("b", "c");
        stage.Settle();
        stage.ReconfigurePrimary("zstd", static options => options with { Codec = VcsCodec.Zstd });
        stage.Write(2, "after", bytes: 2000);
        stage.UntilInSync("b", "c");
        stage.Settle();
        Assert.Equal((true, 2, 1, 1), (b.Replica!.Traits.HasFlag(LinkTraits.ZstdCommands), b.LastAttach, c.LastAttach, stage.Rounds));
        stage.ReconfigureReplica("b", "no zstd", static options => options with { Capabilities = Old });
        stage.UntilInSync("b", "c");
        stage.Settle();
        Assert.Equal((false, 3, 1, 1), (b.Replica.Traits.HasFlag(LinkTraits.ZstdCommands), b.LastAttach, c.LastAttach, stage.Rounds));
    }
}
