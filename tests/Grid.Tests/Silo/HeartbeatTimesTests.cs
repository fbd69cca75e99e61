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
    public void One_that_goes_on_telling_lives_and_one_that_stops_is_gone_whatever_its_clock_shows(int aheadSeconds)
    {
        DateTime told = Begin + TimeSpan.FromSeconds(aheadSeconds);
        Alive(told);
        for (int i = 0; i < 10; i++)
        {
            _monotonic.Advance(TimeSpan.FromSeconds(5));
            told += TimeSpan.FromSeconds(5);
            Assert.InRange(Wall - Alive(told), TimeSpan.Zero, TimeSpan.FromSeconds(5));
        }

        _monotonic.Advance(TimeSpan.FromSeconds(60));
        Assert.InRange(Wall - Alive(told), TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(65));
    }

    [Theory]
    [InlineData(3600)]
    [InlineData(-3600)]
    public void Nobody_is_gone_because_this_silos_clock_was_set(int bySeconds)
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
    public void One_that_joins_has_been_at_it_for_as_long_as_it_was_seen_whatever_its_clock_shows(int aheadSeconds)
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
            DateTime told = Wall.AddSeconds(aheadSeconds);
            return new MembershipEntry { SiloAddress = silo, Status = SiloStatus.Joining, StartTime = told.AddSeconds(-2), IAmAliveTime = told };
        }

        TimeSpan JoiningFor(SiloAddress silo) =>
            Wall - _signs.Read(new MembershipTableData([.. rows.Select(static row => Tuple.Create(row, "tag"))], new TableVersion(1, "tag"))).TryGet(silo)!.Item1.StartTime;
    }

    [Fact]
    public void A_vote_is_written_with_what_the_silo_itself_has_told()
    {
        DateTime told = Begin + TimeSpan.FromHours(1);
        MembershipEntry shown = Read(told);
        shown.Status = SiloStatus.Dead;
        MembershipEntry written = _signs.Write(shown);
        Assert.Equal((told, told, SiloStatus.Dead), (written.IAmAliveTime, written.StartTime, written.Status));
    }

    private DateTime Alive(DateTime told)
    {
        MembershipEntry row = Read(told);
        Assert.True(row.StartTime <= row.IAmAliveTime);
        return row.IAmAliveTime;
    }

    private MembershipEntry Read(DateTime told) => _signs.Read(new MembershipTableData(
        [Tuple.Create(new MembershipEntry { SiloAddress = Silo, Status = SiloStatus.Active, StartTime = told, IAmAliveTime = told }, "tag")], new TableVersion(1, "tag"))).Members[0].Item1;
}
