using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Tests how a silo detects a pause that its monotonic clock has missed, and that it then distrusts its leases.</summary>
public sealed class ClockGapTests
{
    private static readonly PrimaryOptions Options = new() { Replicas = 2, LeaseMs = 1000, ReplicaTimeoutMs = 60_000, HeartbeatMs = 100 };

    private readonly ClockGaps _gaps;
    private long _nowMs = 5000;
    private long _wallAheadMs = 1_700_000_000_000;

    public ClockGapTests() => _gaps = new ClockGaps(() => _nowMs, () => _nowMs + _wallAheadMs);

    [Fact]
    public void Only_a_gain_of_the_wall_clock_is_a_gap()
    {
        Assert.Equal(0, Check());
        _nowMs += 60_000;
        Assert.Equal(0, Check(behindMs: 500));
        _wallAheadMs -= 3_600_000;
        Assert.Equal(0, Check());

        _wallAheadMs += 2000;
        long gapAtMs = _nowMs;

        Assert.Equal(gapAtMs, Check());
        _nowMs += 100;
        Assert.Equal(gapAtMs, Check());
    }

    [Fact]
    public void Short_pauses_add_up()
    {
        Check();
        _wallAheadMs += ClockOffset.ToleranceMs;
        Assert.Equal(0, Check(behindMs: 100));
        _wallAheadMs += ClockOffset.ToleranceMs;
        Assert.Equal(_nowMs, Check());
    }

    [Fact]
    public void A_peer_shows_a_gap_but_its_drift_its_own_pause_and_slow_responses_do_not()
    {
        Random random = new(1);
        long peerAheadMs = 777;
        for (int beat = 0; beat < 1000; beat++)
        {
            peerAheadMs += beat == 500 ? -5000 : 1;
            Ask(random.Next(400), random.Next(400));
            Assert.Equal(0, Check());
        }

        peerAheadMs += 2000;
        Ask(1, 1);
        Assert.Equal(_nowMs, Check());

        void Ask(int requestMs, int responseMs)
        {
            long askedAtMs = _nowMs += 250;
            _nowMs += requestMs + responseMs;
            _gaps.NotePeer("b", askedAtMs, askedAtMs + requestMs + peerAheadMs);
        }
    }

    [Fact]
    public void A_primary_reads_nothing_after_a_gap_until_its_members_grant_a_later_request()
    {
        PrimaryRig rig = new PrimaryRig(Options).With("b", "c");
        rig.CopiesGrant = false;
        rig.Wait(300, "b", "c");
        (LeaseRequest Request, Grid.Replication.Records.CopyName Copy)[] earlier = [.. rig.Asked];
        Assert.True(LeasedRead.TryBegin(rig.Copy, "default", rig.Now, out _));

        rig.GapAtMs = rig.Ms;
        Assert.False(LeasedRead.TryBegin(rig.Copy, "default", rig.Now, out _));
        Ticket read = rig.Execute(Requests.Build([Op.Get("k")], committed: false));
        rig.Wait(50, "b", "c");
        Array.ForEach(earlier, asked => rig.Core.OnGranted(asked.Copy, asked.Request.Number, rig.Now));
        Assert.False(LeasedRead.TryBegin(rig.Copy, "default", rig.Now, out _));
        Assert.Null(read.Answer);

        rig.CopiesGrant = true;
        rig.Wait(300, "b", "c");
        Assert.Equal(BatchStatus.Ok, read.Done.Status);
        Assert.True(LeasedRead.TryBegin(rig.Copy, "default", rig.Now, out _));
    }

    [Fact]
    public void A_primary_alone_in_its_set_needs_a_later_response_of_a_quorum()
    {
        PrimaryRig rig = new(Options);
        rig.Wait(100);
        rig.MajorityAtMs = rig.GapAtMs = rig.Ms;
        rig.Wait(100);
        Assert.False(rig.Core.HoldsLease(rig.Now));
        rig.MajorityAtMs = rig.Ms;
        Assert.True(rig.Core.HoldsLease(rig.Now));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(999, true)]
    [InlineData(1000, false)]
    public void A_read_lease_ends_at_a_gap_after_its_request(long gapAtMs, bool covers)
    {
        ShardCopy copy = PrimaryRig.NewCopy("b");
        copy.ReadLease = new ReadLease(new ReadLeaseGrant(1000, 700, 0, 0, 0, 0), new PendingKeys(copy), new ReadReport());
        Assert.Equal(covers, LeasedRead.TryBegin(copy, "default", new Instant(1100, 0) { GapAtMs = gapAtMs }, out _));
    }

    private long Check(int behindMs = 0) => _gaps.Check(_nowMs + _wallAheadMs - behindMs, _nowMs);
}
