using System.Net;
using Grid.Replication.Suspension;
using Grid.Silo;
using Grid.Silo.Membership.Peers;
using Orleans.Configuration;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>When an unresponsive silo is voted dead.</summary>
public sealed class DeathCaseTests
{
    private static readonly ClusterMembershipOptions Orleans = new() { IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(5) };
    private static readonly SilenceLimits Limits = SilenceSettings.ToLimits(new GridOptions(), Orleans);

    private static readonly DeathCase Expired =
        new() { SilenceMs = 31_300, TableSilenceMs = 31_300, QuorumMs = 30_000, IsSuspendedByQuorum = true };

    [Fact]
    public void A_silo_survives_a_pause_of_30_seconds()
    {
        Assert.Equal(new SilenceLimits(SuspendMs: 1300, QuickDeathMs: 1300, DeathMs: 31_300, StaleMs: 15_000), Limits);
        Assert.NotNull((Expired with { SilenceMs = 30_500 }).MemberObjection(Limits));
        Assert.Null(Expired.MemberObjection(Limits));
    }

    [Fact]
    public void Silence_counts_only_from_the_end_of_the_last_outage_of_the_metadata_store()
    {
        QuorumClock quorum = new();
        DeathCase silent = Expired with { SilenceMs = 600_000, TableSilenceMs = 600_000 };
        for (long nowMs = 0; nowMs <= 29_000; nowMs += 1000)
            quorum.OnRead(nowMs);
        Assert.Equal(0, quorum.ElapsedMs(60_000));

        for (long nowMs = 60_000; nowMs <= 90_000; nowMs += 1000)
        {
            quorum.OnRead(nowMs);
            Assert.Equal(nowMs == 90_000, (silent with { QuorumMs = quorum.ElapsedMs(nowMs) }).MemberObjection(Limits) is null);
        }
    }

    [Theory]
    [InlineData(nameof(PortState.Closed), false, true)]
    [InlineData(nameof(PortState.Refusing), false, false)]
    [InlineData(nameof(PortState.Refusing), true, true)]
    [InlineData(nameof(PortState.Unknown), true, false)]
    public void Another_machines_refusal_proves_only_an_announced_exit(string port, bool hasAnnouncedExit, bool isProof) =>
        Assert.Equal(isProof, ExitEvidence.IsProof(Enum.Parse<PortState>(port), hasAnnouncedExit));

    [Fact]
    public void A_silo_in_a_debugger_is_voted_dead_only_when_its_process_is_gone()
    {
        DeathCase debugged = Expired with { SilenceMs = 3_600_000, TableSilenceMs = 3_600_000, IsDebugged = true };
        Assert.NotNull(debugged.MemberObjection(Limits));
        Assert.NotNull(debugged.JoinerObjection(Limits, hasOtherVoters: false));
        Assert.Null((debugged with { HasExited = true }).MemberObjection(Limits));
        Assert.Null((debugged with { HasExited = true }).JoinerObjection(Limits, hasOtherVoters: false));
    }

    [Fact]
    public void A_silo_that_writes_to_the_table_is_voted_dead_only_by_the_quorum_that_suspended_it()
    {
        DeathCase partitioned = Expired with { TableSilenceMs = 2000 };
        Assert.Null(partitioned.MemberObjection(Limits));
        Assert.NotNull((partitioned with { IsSuspendedByQuorum = false }).MemberObjection(Limits));
        Assert.Null((Expired with { IsSuspendedByQuorum = false }).MemberObjection(Limits));
    }

    [Fact]
    public void An_exited_process_is_voted_dead_without_waiting_for_the_pause()
    {
        DeathCase exited = new() { SilenceMs = 1300, HasExited = true, IsSuspendedByQuorum = true };
        Assert.Null(exited.MemberObjection(Limits));
        Assert.NotNull((exited with { SilenceMs = 1299 }).MemberObjection(Limits));
    }

    [Fact]
    public void A_joining_silo_does_not_cut_a_pause_short()
    {
        DeathCase stale = new() { TableSilenceMs = 60_000, QuorumMs = 31_300 };
        Assert.NotNull((stale with { TableSilenceMs = 35_000 }).JoinerObjection(Limits, hasOtherVoters: false));
        Assert.NotNull((stale with { QuorumMs = 31_000 }).JoinerObjection(Limits, hasOtherVoters: false));
        Assert.NotNull(stale.JoinerObjection(Limits, hasOtherVoters: true));
        Assert.Null(stale.JoinerObjection(Limits, hasOtherVoters: false));
    }

    [Theory]
    [InlineData(2000, 30_000, null, 4000, 34_000)]
    [InlineData(650, 0, null, 1300, 1300)]
    [InlineData(650, 30_000, 3000, 1300, 9000)]
    [InlineData(650, 30_000, 60_000, 1300, 180_000)]
    [InlineData(650, 20_000, 3000, 1300, 21_300)]
    public void Explicit_settings_keep_their_effect(int probeMs, int maxPauseMs, int? orleansProbeMs, long suspendMs, long deathMs)
    {
        ClusterMembershipOptions orleans = orleansProbeMs is { } ms ? new() { ProbeTimeout = TimeSpan.FromMilliseconds(ms) } : new();
        SilenceLimits limits = SilenceSettings.ToLimits(new GridOptions { ProbeTimeoutMs = probeMs, MaxPauseMs = maxPauseMs }, orleans);
        Assert.Equal((suspendMs, deathMs), (limits.SuspendMs, limits.DeathMs));
    }

    [Fact]
    public void Votes_of_half_of_the_silos_that_are_not_stale_declare_a_silo_dead()
    {
        DateTime now = new(2026, 1, 1, 0, 0, 0, DateTimeKind.Utc);
        MembershipEntry[] rows = [.. Enumerable.Range(1, 3).Select(port => new MembershipEntry
        {
            SiloAddress = SiloAddress.New(IPAddress.Loopback, port, 1),
            Status = SiloStatus.Active,
            IAmAliveTime = now,
        })];
        MembershipTableData table = new([.. rows.Select(static row => Tuple.Create(row, ""))], new TableVersion(1, ""));

        MembershipEntry once = DeathVotes.WithVote(table, rows[0], rows[1].SiloAddress, Orleans, now);
        Assert.Equal(SiloStatus.Active, DeathVotes.WithVote(table, once, rows[1].SiloAddress, Orleans, now).Status);
        Assert.Equal(SiloStatus.Dead, DeathVotes.WithVote(table, once, rows[2].SiloAddress, Orleans, now).Status);

        rows[0].IAmAliveTime = now.AddSeconds(-16);
        Assert.Equal(SiloStatus.Dead, DeathVotes.WithVote(table, rows[0], rows[1].SiloAddress, Orleans, now).Status);
    }
}
