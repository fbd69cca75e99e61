using System.Net;
using System.Reflection;
using Grid.Silo;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which silos may vote to declare another silo dead.</summary>
public sealed class LiveVoteFilterTests
{
    private static readonly TableVersion Version = new(7, "e7");

    [Fact]
    public void Votes_of_silos_that_are_not_active_do_not_count()
    {
        MembershipTableData counted = LiveVoteFilter.Count(Table(
            Row(1, SiloStatus.Active, 3, 4),
            Row(2, SiloStatus.Active, 4),
            Row(3, SiloStatus.Dead),
            Row(4, SiloStatus.Active),
            Row(5, SiloStatus.ShuttingDown, 9)));
        Assert.Equal([4], VotersAgainst(counted, 1));
        Assert.Equal([4], VotersAgainst(counted, 2));
        Assert.Empty(VotersAgainst(counted, 5));
        Assert.Equal(Version, counted.Version);
        Assert.All(counted.Members, static member => Assert.Equal($"etag-{member.Item1.SiloAddress.Endpoint.Port}", member.Item2));
    }

    [Fact]
    public void The_other_fields_of_a_row_are_unchanged()
    {
        MembershipEntry row = Row(1, SiloStatus.Active, 3).Item1;
        MembershipEntry counted = LiveVoteFilter.Count(Table(Tuple.Create(row, "etag-1"), Row(3, SiloStatus.Dead))).TryGet(row.SiloAddress)!.Item1;
        Assert.Empty(counted.SuspectTimes!);
        Assert.Single(row.SuspectTimes!);
        foreach (PropertyInfo property in typeof(MembershipEntry).GetProperties().Where(static property => property.Name != nameof(MembershipEntry.SuspectTimes)))
            Assert.Equal(property.GetValue(row), property.GetValue(counted));
    }

    [Fact]
    public void The_votes_that_led_to_a_death_are_preserved()
    {
        MembershipTableData counted = LiveVoteFilter.Count(Table(Row(1, SiloStatus.Dead, 2, 3), Row(2, SiloStatus.Active), Row(3, SiloStatus.Dead, 2)));
        Assert.Equal([2, 3], VotersAgainst(counted, 1));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3600)]
    [InlineData(-3600)]
    public void A_vote_that_is_not_repeated_lasts_for_a_while_regardless_of_the_voters_clock(int aheadSeconds)
    {
        FakeTimeProvider time = new();
        FreshVotes votes = new(time, TimeSpan.FromSeconds(2));
        Assert.Empty(Voters());
        time.Advance(TimeSpan.FromSeconds(1));
        DateTime first = Now();
        Assert.Equal([2], Voters((2, first)));
        time.Advance(TimeSpan.FromSeconds(1.5));
        DateTime second = Now();
        Assert.Equal([2, 3], Voters((2, first), (3, second)));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal([3], Voters((2, first), (3, second)));
        DateTime third = Now();
        Assert.Equal([2, 3], Voters((2, third), (3, second)));
        time.Advance(TimeSpan.FromSeconds(3));
        Assert.Empty(Voters((2, third), (3, second)));

        DateTime Now() => time.GetUtcNow().UtcDateTime.AddSeconds(aheadSeconds);

        int[] Voters(params (int Voter, DateTime At)[] cast)
        {
            Tuple<MembershipEntry, string> row = Row(1, SiloStatus.Active);
            row.Item1.SuspectTimes = [.. cast.Select(static vote => Tuple.Create(Silo(vote.Voter), vote.At))];
            MembershipTableData table = Table(row, Row(2, SiloStatus.Active), Row(3, SiloStatus.Active));
            votes.Read(table);
            return [.. VotersAgainst(LiveVoteFilter.Count(table, votes), 1)];
        }
    }

    [Fact]
    public void It_wraps_the_table_that_is_registered_last()
    {
        ServiceCollection services = new();
        Assert.False(LiveVoteFilter.AddTo(services));
        services.AddSingleton(TimeProvider.System);
        services.AddOptions<GridOptions>();
        services.AddSingleton<IMembershipTable>(new LiveVoteFilter(null!));
        Assert.True(LiveVoteFilter.AddTo(services));
        using ServiceProvider provider = services.BuildServiceProvider();
        Assert.IsType<LiveVoteFilter>(provider.GetRequiredService<IMembershipTable>());
    }

    [Fact]
    public async Task A_vote_that_may_not_be_is_answered_as_a_write_that_lost_its_race_and_never_reaches_the_table()
    {
        MembershipEntry row = Row(1, SiloStatus.Dead, 2).Item1;
        IMembershipTable written = DispatchProxy.Create<IMembershipTable, WritingTable>();
        LiveVoteFilter table = new(written, silo => !silo.Equals(row.SiloAddress));
        Assert.False(await table.UpdateRowAsync(row, "etag", Version, TestContext.Current.CancellationToken));
        Assert.Equal(0, ((WritingTable)(object)written).Writes);
        Assert.True(await table.UpdateRowAsync(Row(2, SiloStatus.Dead).Item1, "etag", Version, TestContext.Current.CancellationToken));
        Assert.Equal(1, ((WritingTable)(object)written).Writes);
    }

    private static MembershipTableData Table(params Tuple<MembershipEntry, string>[] rows) => new([.. rows], Version);

    private static Tuple<MembershipEntry, string> Row(int silo, SiloStatus status, params int[] voters) => Tuple.Create(
        new MembershipEntry
        {
            SiloAddress = Silo(silo),
            Status = status,
            SuspectTimes = [.. voters.Select(static voter => Tuple.Create(Silo(voter), new DateTime(2026, 1, 1, 0, 0, voter, DateTimeKind.Utc)))],
            ProxyPort = 30000 + silo,
            HostName = $"host-{silo}",
            SiloName = $"silo-{silo}",
            RoleName = "role",
            UpdateZone = 3,
            FaultZone = 4,
            StartTime = new DateTime(2026, 1, 1, 0, 0, 0, DateTimeKind.Utc),
            IAmAliveTime = new DateTime(2026, 1, 2, 0, 0, 0, DateTimeKind.Utc),
        },
        $"etag-{silo}");

    private static SiloAddress Silo(int number) => SiloAddress.New(IPAddress.Loopback, number, 1);

    private static IEnumerable<int> VotersAgainst(MembershipTableData table, int silo) =>
        table.TryGet(Silo(silo))!.Item1.SuspectTimes!.Select(static vote => vote.Item1.Endpoint.Port);

    /// <summary>A table that accepts every write.</summary>
    public class WritingTable : DispatchProxy
    {
        public int Writes { get; private set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            Writes++;
            return Task.FromResult(true);
        }
    }
}
