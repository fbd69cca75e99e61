using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Vcs;
using Grid.Replication.FullSync;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the choice of a snapshot's members and codec from a list of links.</summary>
public sealed class CohortTests
{
    private const ReplicaCapabilities Lz4 = ReplicaCapabilities.Lz4;
    private const ReplicaCapabilities Zstd = ReplicaCapabilities.Lz4 | ReplicaCapabilities.Zstd;

    private static readonly PrimaryOptions WithZstd = new() { Codec = VcsCodec.Zstd };

    [Fact]
    public void All_who_wait_share_a_snapshot_up_to_the_most_that_may()
    {
        List<PrimaryLink> waiting = [SyncStage.Link("c", Lz4), SyncStage.Link("a"), SyncStage.Link("b", Zstd)];
        Assert.Equal(waiting, Cohort.Choose(waiting, WithZstd));
        Assert.Equal(waiting[..2], Cohort.Choose(waiting, WithZstd with { MaxCohort = 2 }));
    }

    [Fact]
    public void Split_chooses_those_that_get_the_codec_of_the_first()
    {
        List<PrimaryLink> waiting = [SyncStage.Link("a", Lz4), SyncStage.Link("b"), SyncStage.Link("c", Zstd), SyncStage.Link("d", Lz4)];
        PrimaryOptions split = WithZstd with { MixedCohort = MixedCohort.Split };
        Assert.Equal([waiting[0], waiting[3]], Cohort.Choose(waiting, split));
        Assert.Equal([waiting[0], waiting[2], waiting[3]], Cohort.Choose(waiting, split with { Codec = VcsCodec.Lz4 }));
        Assert.Equal(waiting, Cohort.Choose(waiting, split with { Compress = false }));
    }

    [Theory]
    [InlineData(false, Zstd, Zstd, CodecReason.CompressionOff, VcsCodec.Lz4, "plaintext: compression is off")]
    [InlineData(true, Zstd, Zstd, CodecReason.EveryMemberDecodes, VcsCodec.Zstd, "zstd: every member decodes it")]
    [InlineData(true, Zstd, Lz4, CodecReason.EveryMemberDecodes, VcsCodec.Lz4, "lz4: b does not decode zstd")]
    [InlineData(true, ReplicaCapabilities.None, ReplicaCapabilities.None, CodecReason.MemberCannotDecode, VcsCodec.Lz4, "plaintext: a, b do not decode lz4")]
    public void The_codec_is_the_strongest_that_all_members_decode(bool on, ReplicaCapabilities a, ReplicaCapabilities b, CodecReason reason, VcsCodec codec, string why) =>
        Assert.Equal((reason, codec, why), Cohort.DecideCodec([SyncStage.Link("a", a), SyncStage.Link("b", b)], WithZstd with { Compress = on }));
}
