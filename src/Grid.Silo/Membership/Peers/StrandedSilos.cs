using System.Collections.Concurrent;
using Grid.Node.Time;
using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using SiloStatus = Orleans.Runtime.SiloStatus;

namespace Grid.Silo.Membership.Peers;

/// <summary>Declares a silo dead that stopped responding while it was joining, shutting down or stopping.</summary>
/// <remarks>
/// Heartbeats and votes cover only active silos, so such a row would stay for ever. One working silo decides alone: the other one has no
/// primaries and no vote on deaths, so a wrong decision can't split the cluster. The loop sleeps while all members are active or dead.
/// </remarks>
internal sealed partial class StrandedSilos(
    SiloMembership membership,
    IClusterMembershipService cluster,
    IServiceProvider services,
    IGridSiloServiceClient silos,
    SiloFactsCache siloFacts,
    Suspicions suspicions,
    SilenceLimits limits,
    IOptions<ClusterMembershipOptions> orleans,
    TimeProvider time,
    ILogger<StrandedSilos> logger) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan TableTimeout = TimeSpan.FromSeconds(5);

    private readonly SilenceClock _silence = new();

    /// <summary>The silos whose port is being checked, or whose death is being written.</summary>
    private readonly ConcurrentDictionary<string, bool> _judged = new(StringComparer.Ordinal);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (!orleans.Value.LivenessEnabled)
            return;
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            while (FindInactive().Length > 0)
            {
                // Most silos are past these states by then, and are never asked.
                await Task.Delay(Period, time, stopping);
                string[] inactive = FindInactive();
                _silence.OnRound(inactive, (long)Period.TotalMilliseconds, time.NowMs);
                Array.ForEach(inactive, silo => CheckAsync(silo).Ignore());
            }
        }
    }

    private string[] FindInactive() =>
    [
        .. membership.Current.Members
            .Where(static member => member.Status is not (SiloStatus.Active or SiloStatus.Dead))
            .Select(static member => member.SiloAddress.ToParsableString())
            .Where(silo => silo != membership.Local),
    ];

    private async Task CheckAsync(string silo)
    {
        GreetAsync(silo).Ignore();
        if (_silence.SilenceMs(silo, time.NowMs) < limits.QuickDeathMs || !_judged.TryAdd(silo, true))
            return;
        try
        {
            await JudgeAsync(silo).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // Each storage provider has its own exception types.
            LogNotDeclared(silo, failure.Message);
        }
        finally
        {
            _judged.TryRemove(silo, out _);
        }
    }

    /// <summary>Even a late response proves that the silo is running.</summary>
    private async Task GreetAsync(string silo)
    {
        await silos.At(silo).GreetAsync().ConfigureAwait(false);
        _silence.Reset(silo);
    }

    private async Task JudgeAsync(string silo)
    {
        SiloAddress address = SiloAddress.FromParsableString(silo);
        SiloMembership.View view = await membership.RefreshAsync(TableTimeout).ConfigureAwait(false);
        suspicions.OnStoreRead();
        if (!view.Active.Contains(membership.Local) || !FindInactive().Contains(silo))
            return;
        SiloStatus status = cluster.CurrentSnapshot.GetSiloStatus(address);

        // A longer check of an unreachable machine would interrupt the reads of the store.
        using CancellationTokenSource portTimeout = new(Period, time);
        SiloAddress own = SiloAddress.FromParsableString(membership.Local);
        PortState port = await CrashDetector.CheckPortAsync(address, own, portTimeout.Token).ConfigureAwait(false);

        // Without facts about the other silo, assume that it is debugged if this one is: developers debug all silos together.
        DeathCase evidence = new()
        {
            SilenceMs = _silence.SilenceMs(silo, time.NowMs),
            QuorumMs = suspicions.QuorumMs,
            HasExited = ExitEvidence.IsProof(port, hasAnnouncedExit: status is SiloStatus.ShuttingDown or SiloStatus.Stopping),
            IsDebugged = (siloFacts.Find(silo) ?? siloFacts.Own).IsDebugged,
        };
        if (evidence.SilenceObjection(limits) is not null)
            return;
        LogStranded(silo, status, evidence.SilenceMs);
        using CancellationTokenSource timeout = new(TableTimeout, time);
        await DeclareDeadAsync(address, timeout.Token).ConfigureAwait(false);
    }

    /// <summary>
    /// Writes the row even if it is dead already, which Orleans does not. A silo that stops without a drain sends the others its last
    /// table version with its earlier status, and only a later version corrects their views.
    /// </summary>
    private async Task DeclareDeadAsync(SiloAddress silo, CancellationToken cancellation)
    {
        IMembershipTable table = services.GetRequiredService<IMembershipTable>();
        MembershipTableData read = await table.ReadAllAsync(cancellation).ConfigureAwait(false);
        SiloAddress own = SiloAddress.FromParsableString(membership.Local);
        if (read.TryGet(own)?.Item1.Status != SiloStatus.Active || read.TryGet(silo) is not { Item1.Status: not SiloStatus.Active } row)
            return;
        MembershipEntry dead = HeartbeatTimes.Copy(row.Item1);
        dead.Status = SiloStatus.Dead;
        dead.SuspectTimes = [Tuple.Create(own, time.GetUtcNow().UtcDateTime)];
        if (await table.UpdateRowAsync(dead, row.Item2, read.Version.Next(), cancellation).ConfigureAwait(false))
            await cluster.Refresh(new MembershipVersion(read.Version.Version + 1), cancellation).ConfigureAwait(false);
    }

    [LoggerMessage(EventId = 2116, Level = LogLevel.Warning,
        Message = "Declaring silo {Silo} dead: its status is {Status}, and it has not responded for {SilenceMs} ms")]
    private partial void LogStranded(string silo, SiloStatus status, long silenceMs);

    [LoggerMessage(EventId = 2117, Level = LogLevel.Debug, Message = "Failed to declare silo {Silo} dead; retrying: {Reason}")]
    private partial void LogNotDeclared(string silo, string reason);
}
