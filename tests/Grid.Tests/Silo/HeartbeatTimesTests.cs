using System.Net;
using Grid.Silo.Membership.Peers;
using Grid.Testing;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that silos detect liveness even if their clocks differ by hours.</summary>
public sealed class HeartbeatTimesTests
{
    private static readonly DateTime Begin = new(2026, 1, 1, 12, 0, 0, DateTimeKind.Utc);
    private static readonly SiloAddress Silo = SiloAddress.New(IPAddress.Loopback, 11111, 1);

    private readonly FakeTimeProvider _monotonic = new(Begin);
    private readonly AdjustedTime _time;
    private readonly HeartbeatTimes _signs;

    public HeartbeatTimesTests()
    {
        _time = new AdjustedTime(_monotonic);
        _signs = new HeartbeatTimes(_time);
    }

    private DateTime Wall => _time.GetUtcNow().UtcDateTime;

    [Fact]
    public void A_heartbeat_time_is_used_unchanged_when_clocks_agree()
    {
        Assert.Equal(Begin - TimeSpan.FromSeconds(3), Alive(Begin - TimeSpan.FromSeconds(3)));
        _monotonic.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(Begin - TimeSpan.FromSeconds(3), Alive(Begin - TimeSpan.FromSeconds(3)));
        _monotonic.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(Begin + TimeSpan.FromSeconds(7), Alive(Begin + TimeSpan.FromSeconds(7)));
    }

    [Fact]
    public void Silence_grows_until_the_next_sign()
    {
        Assert.Equal(TimeSpan.Zero, _signs.SilenceOf(Silo));
        Alive(Begin - TimeSpan.FromSeconds(3));
        _monotonic.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(TimeSpan.FromSeconds(8), _signs.SilenceOf(Silo));
        Alive(Begin + TimeSpan.FromSeconds(4));
        Assert.Equal(TimeSpan.FromSeconds(1), _signs.SilenceOf(Silo));
    }

    [Theory]
    [InlineData(3600)]
    [InlineData(-3600)]
    public void A_silo_is_alive_while_it_sends_heartbeats_regardless_of_its_clock(int aheadSeconds)
    {
        DateTime reported = Begin + TimeSpan.FromSeconds(aheadSeconds);
        Alive(reported);
        for (int i = 0; i < 10; i++)
        {
            _monotonic.Advance(TimeSpan.FromSeconds(5));
            reported += TimeSpan.FromSeconds(5);
            Assert.InRange(Wall - Alive(reported), TimeSpan.Zero, TimeSpan.FromSeconds(5));
        }

        _monotonic.Advance(TimeSpan.FromSeconds(60));
        Assert.InRange(Wall - Alive(reported), TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(65));
    }

    [Theory]
    [InlineData(3600)]
    [InlineData(-3600)]
    public void No_silo_is_declared_dead_because_the_local_clock_was_set(int bySeconds)
    {
        Alive(Begin);
        _monotonic.Advance(TimeSpan.FromSeconds(2));
        _time.WallOffset += TimeSpan.FromSeconds(bySeconds);
        Assert.Equal(TimeSpan.FromSeconds(2), Wall - Alive(Begin));
        _monotonic.Advance(TimeSpan.FromSeconds(3));
        Assert.InRange(Wall - Alive(Begin + TimeSpan.FromSeconds(5)), TimeSpan.Zero, TimeSpan.FromSeconds(3));
    }

    /// <summary>Orleans evicts a silo that has been joining for five minutes, measured by the observer's clock.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(3600)]
    [InlineData(-3600)]
    public void The_join_time_of_a_silo_is_measured_locally_regardless_of_its_clock(int aheadSeconds)
    {
        SiloAddress first = SiloAddress.New(IPAddress.Loopback, 1, 1), later = SiloAddress.New(IPAddress.Loopback, 2, 1);
        MembershipEntry[] rows = [Joining(first)];
        Assert.InRange(JoiningFor(first), TimeSpan.Zero, TimeSpan.FromSeconds(3));
        _monotonic.Advance(TimeSpan.FromSeconds(5));
        rows = [.. rows, Joining(later)];
        Assert.InRange(JoiningFor(later), TimeSpan.Zero, TimeSpan.FromSeconds(8));
        _monotonic.Advance(TimeSpan.FromSeconds(600));
        Assert.InRange(JoiningFor(first), TimeSpan.FromSeconds(600), TimeSpan.FromSeconds(610));
        Assert.InRange(JoiningFor(later), TimeSpan.FromSeconds(600), TimeSpan.FromSeconds(610));

        MembershipEntry Joining(SiloAddress silo)
        {
            DateTime reported = Wall.AddSeconds(aheadSeconds);
            return new MembershipEntry { SiloAddress = silo, Status = SiloStatus.Joining, StartTime = reported.AddSeconds(-2), IAmAliveTime = reported };
        }

        TimeSpan JoiningFor(SiloAddress silo) =>
            Wall - _signs.Read(new MembershipTableData([.. rows.Select(static row => Tuple.Create(row, "tag"))], new TableVersion(1, "tag"))).TryGet(silo)!.Item1.StartTime;
    }

    [Fact]
    public void A_vote_is_written_with_the_heartbeat_that_the_silo_itself_reported()
    {
        DateTime reported = Begin + TimeSpan.FromHours(1);
        MembershipEntry shown = Read(reported);
        shown.Status = SiloStatus.Dead;
        MembershipEntry written = _signs.Write(shown);
        Assert.Equal((reported, reported, SiloStatus.Dead), (written.IAmAliveTime, written.StartTime, written.Status));
    }

    private DateTime Alive(DateTime reported)
    {
        MembershipEntry row = Read(reported);
        Assert.True(row.StartTime <= row.IAmAliveTime);
        return row.IAmAliveTime;
    }

    private MembershipEntry Read(DateTime reported) => _signs.Read(new MembershipTableData(
        [Tuple.Create(new MembershipEntry { SiloAddress = Silo, Status = SiloStatus.Active, StartTime = reported, IAmAliveTime = reported }, "tag")], new TableVersion(1, "tag"))).Members[0].Item1;
}
