using System.Net;
using Grid.Replication.Suspension;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which silos are expected to return with their copies, and for how long.</summary>
public sealed class AwaitedSilosTests
{
    private const int DelayMs = 60_000;

    private readonly FakeMembership _members = new();
    private readonly SiloMembership _membership;
    private readonly AwaitedSilos _awaited;

    public AwaitedSilosTests()
    {
        _members.Set(At(1, 1), SiloStatus.Active);
        _members.Set(At(2, 1), SiloStatus.Active);
        _membership = new SiloMembership(_members, new FakeSilo());
        _awaited = new AwaitedSilos(_membership, new GridSettings(Options.Create(new GridOptions { NodeLeftDelayMs = DelayMs })), NullLogger<AwaitedSilos>.Instance);
    }

    [Fact]
    public void A_silo_that_has_left_with_its_copies_on_disk_is_awaited_for_a_while()
    {
        Announce(At(2, 1), returns: true);
        Assert.False(_awaited.IsAny(0));
        _members.Set(At(2, 1), SiloStatus.Dead);
        Assert.True(_awaited.IsAny(1000));
        Assert.True(_awaited.IsAny(DelayMs));
        Assert.False(_awaited.IsAny(DelayMs + 1000));
    }

    [Fact]
    public void A_returned_silo_is_awaited_until_its_copies_have_attached()
    {
        Announce(At(2, 1), returns: true);
        _members.Set(At(2, 1), SiloStatus.Dead);
        Assert.True(_awaited.IsAny(0));
        _members.Set(At(2, 2), SiloStatus.Active);
        Assert.True(_awaited.IsAny(1000));
        Announce(At(2, 2), returns: true, offered: 3);
        Assert.True(_awaited.IsAny(30_000));
        Announce(At(2, 2), returns: true);
        Assert.False(_awaited.IsAny(31_000));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_silo_that_was_still_joining_is_awaited_according_to_its_first_report(bool returns)
    {
        _members.Set(At(3, 1), SiloStatus.Joining);
        _awaited.ExpectOthers(null, lastHere: null);
        Announce(At(2, 1), returns: true);
        Assert.True(_awaited.IsAny(0));
        _members.Set(At(3, 1), SiloStatus.Active);
        Announce(At(3, 1), returns);
        Assert.False(_awaited.IsAny(1000));
        _members.Set(At(3, 1), SiloStatus.Dead);
        Assert.Equal(returns, _awaited.IsAny(2000));
    }

    [Fact]
    public void A_shard_does_not_do_without_copies_for_as_long_as_silos_leave_one_after_the_other()
    {
        _members.Set(At(3, 1), SiloStatus.Active);
        Announce(At(2, 1), returns: true);
        Announce(At(3, 1), returns: true);
        _members.Set(At(2, 1), SiloStatus.Dead);
        Assert.True(_awaited.IsAnyFor(lacksSinceMs: 0, nowMs: 0));
        _members.Set(At(3, 1), SiloStatus.Dead);
        Assert.True(_awaited.IsAnyFor(lacksSinceMs: 0, nowMs: (2 * DelayMs) - 1000));
        Assert.True(_awaited.IsAny(2 * DelayMs));
        Assert.False(_awaited.IsAnyFor(lacksSinceMs: 0, nowMs: 2 * DelayMs));
        Assert.True(_awaited.IsAnyFor(lacksSinceMs: 2 * DelayMs, nowMs: 2 * DelayMs));
    }

    [Fact]
    public void A_silo_that_returns_without_copies_is_not_awaited()
    {
        Announce(At(2, 1), returns: true);
        Announce(At(2, 1), returns: false);
        _members.Set(At(2, 1), SiloStatus.Dead);
        Assert.False(_awaited.IsAny(0));
    }

    [Fact]
    public void After_a_full_stop_only_the_silos_that_were_present_at_that_time_are_awaited()
    {
        DateTime stopped = new(2026, 5, 1, 12, 0, 0, DateTimeKind.Utc);
        MembershipEntry old = Dead(At(2, 1), stopped.AddHours(-1));
        _awaited.ExpectOthers(Table(old), stopped);
        Assert.False(_awaited.IsAny(0));
        _awaited.ExpectOthers(Table(old, Dead(At(3, 1), stopped.AddSeconds(-20))), stopped);
        Assert.True(_awaited.IsAny(1000));
        Assert.False(_awaited.IsAny(1000 + DelayMs));

        // A silo that lacks the information expects all others.
        _awaited.ExpectOthers(null, stopped);
        Assert.True(_awaited.IsAny(DelayMs * 3));
    }

    private MembershipEntry Dead(SiloAddress silo, DateTime at)
    {
        _members.Set(silo, SiloStatus.Dead);
        return new MembershipEntry { SiloAddress = silo, Status = SiloStatus.Dead, SuspectTimes = [Tuple.Create(At(1, 1), at)] };
    }

    private static MembershipTableData Table(params MembershipEntry[] rows) => new([.. rows.Select(static row => Tuple.Create(row, "tag"))], new TableVersion(1, "tag"));

    [Fact]
    public void A_suspended_silo_is_awaited_for_the_longest_pause_and_briefly_after_it_resumes()
    {
        _membership.Learn(new Suspensions(1, [At(2, 1).ToParsableString()]), isStored: true);
        Assert.True(_awaited.IsAnyFor(lacksSinceMs: 0, nowMs: 0));
        Assert.True(_awaited.IsAnyFor(0, 29_000));
        Assert.False(_awaited.IsAnyFor(0, 30_000));
        _membership.Learn(new Suspensions(2, []), isStored: true);
        Assert.True(_awaited.IsAny(31_000));
        Assert.False(_awaited.IsAny(34_000));
    }

    [Fact]
    public void A_suspended_silo_that_dies_is_not_awaited()
    {
        _membership.Learn(new Suspensions(1, [At(2, 1).ToParsableString()]), isStored: true);
        Assert.True(_awaited.IsAny(0));
        _members.Set(At(2, 1), SiloStatus.Dead);
        Assert.False(_awaited.IsAny(1));
    }

    private void Announce(SiloAddress silo, bool returns, int offered = 0) => _awaited.Note(new SiloFacts(silo.ToParsableString(), "", 100, false, false, 0) { Returns = returns, Offered = offered });

    private static SiloAddress At(int port, int generation) => SiloAddress.New(new IPEndPoint(IPAddress.Loopback, port), generation);
}
