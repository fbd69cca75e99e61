using Grid.Silo;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how a dead silo is distinguished from one that is silent because the machine is overloaded.</summary>
public sealed class SuspicionsTests
{
    private static readonly GridOptions Defaults = new();
    private static readonly Suspicions.Silence Frozen = new(OwnStallMs: 0, ActiveForMs: 60_000, StallMs: 0, SilentForMs: 1300);

    [Fact]
    public void A_previously_healthy_silo_that_is_silent_is_declared_dead_at_once() => Assert.Null(Suspicions.WhyExempt(Frozen, Defaults));

    [Fact]
    public void A_silo_that_stalled_while_waiting_does_not_vote()
    {
        Assert.Contains("this silo itself", Suspicions.WhyExempt(Frozen with { OwnStallMs = 325 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(Frozen with { OwnStallMs = 324 }, Defaults));
    }

    [Fact]
    public void A_new_silo_gets_time()
    {
        Assert.Contains("active for only 9999 ms", Suspicions.WhyExempt(Frozen with { ActiveForMs = 9999 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(Frozen with { ActiveForMs = 10_000 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(Frozen with { ActiveForMs = 0 }, new GridOptions { JoinGraceMs = 0 }));
    }

    /// <summary>
    /// After a full stop, restarted silos find the others active but silent in the table, and cannot join until those are declared dead.
    /// </summary>
    [Fact]
    public void A_joining_silo_votes_only_against_long_silent_silos()
    {
        Suspicions.Silence unknown = new(OwnStallMs: 0, ActiveForMs: 0, StallMs: 0, SilentForMs: long.MaxValue / 2);
        Assert.Contains("has not joined yet", Suspicions.WhyExempt(unknown with { InTableMs = 9999 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(unknown with { InTableMs = 10_000 }, Defaults));
    }

    [Fact]
    public void A_silo_that_reported_a_stall_gets_three_times_the_timeout_and_no_more()
    {
        Assert.NotNull(Suspicions.WhyExempt(Frozen with { StallMs = 1000, SilentForMs = 2999 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(Frozen with { StallMs = 1000, SilentForMs = 3000 }, Defaults));
        Assert.NotNull(Suspicions.WhyExempt(Frozen with { StallMs = 60_000, SilentForMs = 9999 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(Frozen with { StallMs = 60_000, SilentForMs = 10_000 }, Defaults));
        Assert.Null(Suspicions.WhyExempt(Frozen with { StallMs = 60_000 }, new GridOptions { StallGraceMs = 0 }));
    }

    [Fact]
    public void A_late_timer_counts_as_a_stall_and_is_remembered_for_a_while()
    {
        FakeTimeProvider time = new();
        using SiloStalls stalls = new(time, NullLogger<SiloStalls>.Instance);
        stalls.OnTick(TimeSpan.FromMilliseconds(180));
        Assert.Equal(TimeSpan.Zero, stalls.Longest(SiloStalls.Remembered));
        stalls.OnTick(TimeSpan.FromMilliseconds(1100));
        time.Advance(TimeSpan.FromSeconds(2));
        stalls.OnTick(TimeSpan.FromMilliseconds(500));
        Assert.Equal(TimeSpan.FromMilliseconds(400), stalls.Longest(TimeSpan.FromSeconds(1)));
        Assert.Equal(TimeSpan.FromMilliseconds(1000), stalls.Longest(SiloStalls.Remembered));
        time.Advance(SiloStalls.Remembered);
        stalls.OnTick(TimeSpan.FromMilliseconds(100));
        Assert.Equal(TimeSpan.FromMilliseconds(400), stalls.Longest(SiloStalls.Remembered));
    }
}
