using System.Collections.Concurrent;
using Grid.Node.Time;
using Grid.Replication.Suspension;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Casts this silo's votes in the membership table as soon as <see cref="Suspicions"/> allows them, in the format and with the quorum that
/// Orleans uses. Orleans' own probes vote too rarely for <see cref="FreshVotes"/>, and too late for a process that is known to have exited.
/// </summary>
/// <remarks>Thread-safe. Bounded by the number of joined silos.</remarks>
internal sealed partial class DeathVotes(
    IServiceProvider services,
    SiloMembership membership,
    IClusterMembershipService cluster,
    PeerHeartbeat heartbeat,
    Suspicions suspicions,
    SilenceLimits limits,
    IOptions<GridOptions> grid,
    IOptions<ClusterMembershipOptions> orleans,
    TimeProvider time,
    ILogger<DeathVotes> logger) : SiloLoop
{
    /// <summary>
    /// The number of silos against which a silo votes at a time. Every vote is a write to the table, and votes that are spread over a whole
    /// zone would expire before any silo has a quorum.
    /// </summary>
    private const int MaxOpenCases = 4;

    private static readonly TimeSpan TableTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PortWait = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<string, long> _votedAtMs = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, Task> _portChecks = new(StringComparer.Ordinal);
    private readonly SiloAddress _own = SiloAddress.FromParsableString(membership.Local);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Votes against an unresponsive silo if that is allowed and due. A failure is logged, and the caller tries again.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="checkPort">Whether to check first if its process has exited. Each check of a paused silo fills its backlog.</param>
    /// <param name="cancellation">Cancels the vote.</param>
    /// <returns>Whether this silo has voted or tried to, and the other silo is not known to be dead yet.</returns>
    public async Task<bool> ConsiderAsync(string silo, bool checkPort, CancellationToken cancellation)
    {
        if (!orleans.Value.LivenessEnabled || services.GetService<IMembershipTable>() is not { } table)
            return false;
        if (_votedAtMs.TryGetValue(silo, out long atMs) && time.NowMs - atMs < grid.Value.ProbeTimeoutMs)
            return true;
        try
        {
            SiloAddress address = SiloAddress.FromParsableString(silo);
            if (checkPort)
                await Task.WhenAny(CheckPortAsync(silo, address), Task.Delay(PortWait, time, cancellation)).ConfigureAwait(false);
            return suspicions.WhyNotDead(silo) is null
                && await VoteAsync(table, address, cancellation).WaitAsync(TableTimeout, time, cancellation).ConfigureAwait(false);
        }
        catch (Exception failure) when (!cancellation.IsCancellationRequested)
        {
            LogNotVoted(silo, failure.Message);
            return true;
        }
    }

    /// <summary>Returns the row with a vote added. The row is dead if the votes are a quorum of the silos that are not stale.</summary>
    internal static MembershipEntry WithVote(
        MembershipTableData table, MembershipEntry row, SiloAddress voter, ClusterMembershipOptions options, DateTime now)
    {
        DateTime staleBefore = now - (options.IAmAliveTablePublishTimeout * options.NumMissedTableIAmAliveLimit);
        int voters = table.Members.Count(member =>
            member.Item1 is { Status: SiloStatus.Active } entry && (entry.IAmAliveTime >= staleBefore || entry.StartTime >= staleBefore));
        MembershipEntry voted = HeartbeatTimes.Copy(row);
        voted.SuspectTimes = [.. (row.SuspectTimes ?? []).Where(vote => !vote.Item1.Equals(voter)), Tuple.Create(voter, now)];
        if (voted.SuspectTimes.Count >= Math.Min(options.NumVotesForDeathDeclaration, (voters + 1) / 2))
            voted.Status = SiloStatus.Dead;
        return voted;
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(heartbeat.Period, AlignedTime.Of(time));
        IReadOnlyList<string>? known = null;
        while (await timer.WaitForNextTickAsync(stopping))
        {
            IReadOnlyList<string> joined = membership.Current.Joined;
            if (ReferenceEquals(joined, known) && heartbeat.LongestSilenceMs < limits.QuickDeathMs)
                continue;
            known = joined;
            foreach (string left in _votedAtMs.Keys.Except(joined))
                _votedAtMs.TryRemove(left, out _);
            foreach (string left in _portChecks.Keys.Except(joined))
                _portChecks.TryRemove(left, out _);
            int openCases = 0;
            foreach (string silo in joined.Where(silo => heartbeat.SilenceMs(silo) >= limits.QuickDeathMs))
            {
                if (await ConsiderAsync(silo, checkPort: heartbeat.LastOf(silo).WasRefused, stopping) && ++openCases == MaxOpenCases)
                    break;
            }
        }
    }

    /// <summary>Starts a check unless one is in progress. A check of an unreachable machine takes longer than a vote stays valid.</summary>
    private Task CheckPortAsync(string silo, SiloAddress address)
    {
        return _portChecks.TryGetValue(silo, out Task? check) && !check.IsCompleted ? check : _portChecks[silo] = RunAsync();

        async Task RunAsync()
        {
            if (ExitEvidence.IsProof(await CrashDetector.CheckPortAsync(address, _own).ConfigureAwait(false)))
                suspicions.OnExited(silo);
        }
    }

    /// <summary>The table version makes the decision atomic: the write fails if any row has changed since the votes were counted.</summary>
    /// <returns>Whether the case is still open.</returns>
    private async Task<bool> VoteAsync(IMembershipTable table, SiloAddress silo, CancellationToken cancellation)
    {
        string name = silo.ToParsableString();
        MembershipTableData read = await table.ReadAllAsync(cancellation).ConfigureAwait(false);
        SiloStatus? own = read.TryGet(_own)?.Item1.Status;
        if (read.TryGet(silo) is not { Item1.Status: SiloStatus.Active } row || own is not (SiloStatus.Active or SiloStatus.Joining))
            return false;
        if (membership.Current.Excluded.Contains(silo))
            return false;
        MembershipEntry voted = WithVote(read, row.Item1, _own, orleans.Value, time.GetUtcNow().UtcDateTime);

        // The read may have shown a new heartbeat. The vote of a joining silo counts only if it decides.
        if (suspicions.WhyNotDead(name) is not null || (own == SiloStatus.Joining && voted.Status != SiloStatus.Dead))
            return false;
        if (!await table.UpdateRowAsync(voted, row.Item2, read.Version.Next(), cancellation).ConfigureAwait(false))
            return true;
        _votedAtMs[name] = time.NowMs;
        if (voted.Status != SiloStatus.Dead)
            return true;
        LogDeclaredDead(name, voted.SuspectTimes!.Count);

        // The other silos learn the new version from this silo's responses to their heartbeats.
        await cluster.Refresh(new MembershipVersion(read.Version.Version + 1), cancellation).ConfigureAwait(false);
        return false;
    }

    [LoggerMessage(EventId = 2110, Level = LogLevel.Warning,
        Message = "Silo {Silo} did not respond in time and was declared dead (votes: {Votes})")]
    private partial void LogDeclaredDead(string silo, int votes);

    [LoggerMessage(EventId = 2111, Level = LogLevel.Debug, Message = "Failed to vote against silo {Silo}; retrying: {Reason}")]
    private partial void LogNotVoted(string silo, string reason);
}
