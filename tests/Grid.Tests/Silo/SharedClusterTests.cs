using System.Net;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Shards;
using Orleans.Configuration;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how Grid reads and writes the membership table of an application.</summary>
public sealed class SharedClusterTests
{
    private const int Plain = 1;

    private readonly SharedClusterRules _rules;

    public SharedClusterTests()
    {
        ClusterMembershipOptions effective = new();
        new MembershipDefaults(static () => true).Configure(effective);
        _rules = new SharedClusterRules(new(), effective, static silo => silo.Equals(At(Plain)), TimeProvider.System);
    }

    /// <summary>Orleans terminates a silo that finds a live row with as many votes as it requires.</summary>
    [Theory]
    [InlineData(SiloStatus.Active, SiloStatus.Dead)]
    [InlineData(SiloStatus.Dead, SiloStatus.Active)]
    public void Two_votes_are_a_death_only_while_a_silo_without_Grid_is_alive(SiloStatus plain, SiloStatus expected)
    {
        MembershipTableData table = Table(Row(Plain, plain), Row(2, SiloStatus.Active));
        _rules.Read(table, table);
        Assert.Equal(SiloStatus.Active, _rules.Write(Row(2, SiloStatus.Active, 3)).Status);
        Assert.Equal(expected, _rules.Write(Row(2, SiloStatus.Active, 3, 4)).Status);
    }

    [Fact]
    public void The_row_of_a_silo_without_Grid_ages_by_the_options_of_the_application()
    {
        DateTime now = DateTime.UtcNow;
        MembershipEntry stored = Row(Plain, SiloStatus.Active, 2);
        stored.IAmAliveTime = now.AddHours(-6);
        stored.SuspectTimes!.Add(Tuple.Create(At(3), now.AddMinutes(-3)));

        MembershipEntry shown = _rules.Read(Table(stored), Table(Row(Plain, SiloStatus.Active))).Members[0].Item1;
        Assert.Equal(1, Math.Round((now - shown.IAmAliveTime).TotalHours));
        Assert.Equal(At(2), Assert.Single(shown.SuspectTimes!).Item1);
        Assert.Equal(stored.IAmAliveTime, _rules.Write(shown).IAmAliveTime);
    }

    [Fact]
    public void A_cache_does_not_take_a_silo_that_was_voted_dead_for_one_that_has_exited()
    {
        Assert.False(CacheRestart.HasExited(At(2), Table(Row(2, SiloStatus.Active))));
        Assert.False(CacheRestart.HasExited(At(2), Table(Row(2, SiloStatus.Dead, 3))));
        Assert.True(CacheRestart.HasExited(At(2), Table(Row(2, SiloStatus.Dead, 2))));
    }

    private static SiloAddress At(int port) => SiloAddress.New(IPAddress.Loopback, port, 1);

    private static MembershipEntry Row(int port, SiloStatus status, params int[] voters) => new()
    {
        SiloAddress = At(port),
        Status = status,
        SuspectTimes = [.. voters.Select(static voter => Tuple.Create(At(voter), DateTime.UtcNow))],
    };

    private static MembershipTableData Table(params MembershipEntry[] rows) =>
        new([.. rows.Select(static row => Tuple.Create(row, ""))], new TableVersion(1, ""));
}
