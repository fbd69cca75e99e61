using Grid.Client.Contracts.Operator;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Contracts;
using Grid.Silo.Metadata;
using Grid.Silo.Operators;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Grains;

/// <content>Manual operations: draining a silo, moving a shard and accepting a loss.</content>
internal sealed partial class OperatorGrain
{
    private const int LeaseMarginMs = 100;
    private static readonly TimeSpan StepTime = TimeSpan.FromSeconds(15);

    /// <inheritdoc/>
    public async Task<string?> SetDrainingAsync(string silo, bool draining)
    {
        if (UnknownSilo(silo) is { } unknown)
            return unknown;

        // A caller that has not checked this would wait without end for copies that cannot move.
        if (draining && !ForcedCalls.IsForced && Preflight.CheckDrainEnds(await GetStatusAsync(), silo) is { } shortage)
            return $"the drain was refused: {shortage}. 'grid drain --force' starts it anyway";
        return await silos.At(silo).SetDrainingAsync(draining);
    }

    /// <inheritdoc/>
    public async Task<MoveProgress> MoveShardAsync(int shard, string silo)
    {
        CheckShard(shard);
        if (UnknownSilo(silo) is { } unknown)
            return Stuck(unknown);
        ClusterStatus cluster = await GetStatusAsync();
        ShardStatus status = cluster.Shards[shard];
        if (status.Primary is null)
            return new MoveProgress(false, null, "the shard has no primary at the moment");
        if (membership.IsDataless(silo))
            return Stuck($"silo {silo} holds no data (Grid:HoldsData)");
        if (siloFacts.Standings[silo].IsVacating)
            return Stuck($"silo {silo} is draining");
        if (Preflight.CheckMove(cluster, shard, silo, ForcedCalls.IsForced) is { } harm)
            return Stuck(harm);
        IShardReplicationGrain grain = GrainFactory.GetGrain<IShardReplicationGrain>(shard);
        string[] others = OthersOf(status, silo);
        try
        {
            if (status.Primary == silo)
                return await SettleAsync(grain, silo, status.Wanted, others);
            string? refused = await grain.WantAsync([.. others, silo], byOperator: true).AsTask().WaitAsync(StepTime);
            if (refused is null && !status.InSync.Contains(silo) && status.Wanted?.Contains(silo) != true)
                events.Add(EventKind.Move, EventSeverity.Info, shard, status.Epoch, "an operator is moving the primary; creating a copy on the target silo first", silo);
            if (refused is not null || !status.InSync.Contains(silo))
                return new MoveProgress(false, null, refused ?? PhaseOf(status, silo));
            if (await handOvers.MoveAsync(shard, status.Primary, silo) is { } problem)
                return new MoveProgress(false, null, problem);

            // The former primary keeps its copy only if it is needed as a replica.
            string[] rest = others.Length >= settings.Current.Replicas ? others : [.. others, status.Primary];
            await SettleAsync(grain, silo, null, rest);
            return new MoveProgress(false, null, "the primary was handed over");
        }
        catch (TimeoutException)
        {
            return new MoveProgress(false, null, "the primary did not respond in time");
        }
        catch (OrleansMessageRejectionException)
        {
            // The activation is migrating to another silo. The next call reports its progress.
            return new MoveProgress(false, null, "the primary is being taken over");
        }
    }

    /// <inheritdoc/>
    public async Task<LossReport> PlanLossAsync(int shard)
    {
        CheckShard(shard);
        return await WithTransactionsAsync(Report((await polls.DecideLossAsync(shard)).Plan, shard));
    }

    /// <inheritdoc/>
    public async Task<LossReport> AcceptLossAsync(int shard)
    {
        CheckShard(shard);
        (LossPlan first, StoredRecord before) = await polls.DecideLossAsync(shard);
        if (first.Obstacle is not null)
            return Report(first, shard);

        // A primary that was declared dead may not know it yet. Wait until it has lost its lease or, if it had no replicas, its contact
        // with the majority.
        await Task.Delay(Math.Max(settings.Current.LeaseMs, settings.Current.ReplicaTimeoutMs) + LeaseMarginMs);
        (LossPlan plan, StoredRecord stored) = await polls.DecideLossAsync(shard);
        LossReport report = await WithTransactionsAsync(Report(plan, shard));
        if (plan.Obstacle is not null)
            return report;
        if (stored.ETag != before.ETag)
            return report with { Obstacle = $"its record was changed concurrently: {stored.Record}; try again" };
        if (await CopyFor(plan, shard) is not { } copy)
            return report with { Obstacle = "no silo could create an empty copy of it; try again" };
        ShardRecord next = plan.Next(stored.Record, copy, Guid.NewGuid(), Guid.NewGuid());
        RecordWrite write = await records.WriteAsync(next, stored.ETag);
        if (!write.Written)
            return report with { Obstacle = $"its record was changed concurrently: {write.Current.Record}" };
        events.Add(
            EventKind.LossAccepted,
            EventSeverity.Error,
            shard,
            next.Epoch,
            plan.Best is null ? "an operator accepted its loss: it restarts empty" : $"an operator accepted its loss: it continues with the copy that ends at {plan.Best?.Position}",
            copy.Silo);
        LogLossAccepted(shard, copy, next.Lineage, stored.Record);
        foreach (InDoubtTransaction affected in report.Transactions?.InDoubt ?? [])
            LogLossAffects(shard, affected.Id, affected.Home, affected.Shards, affected.IsCommitted);

        // Report success even if the shard is unreachable right now, because a retry would report that nothing is lost.
        if (await GrainFactory.WakeAsync(shard, StepTime) is { } problem)
            LogNotServedYet(shard, problem);
        return report with { Silo = copy.Silo };
    }

    /// <summary>Returns the copy to continue with. If none has survived, creates an empty one on the highest-ranked silo.</summary>
    private async Task<CopyName?> CopyFor(LossPlan plan, int shard)
    {
        if (plan.Best is { } best)
            return best.Name;
        IReadOnlySet<string> draining = siloFacts.Standings.Vacating;
        IReadOnlyList<string> active = membership.Current.Data.Active;
        IEnumerable<string> targets = active.Except(draining).Any() ? active.Except(draining) : active;
        foreach (string silo in Replication.Primary.ReplicaPlacement.Rank(shard, targets))
        {
            CopyPoll made = await silos.At(silo).MakeEmptyCopyAsync(shard, plan.Epoch - 1);
            if (made.Exists)
                return new CopyName(made.Silo, made.CopyId);
        }

        return null;
    }

    /// <inheritdoc/>
    public async Task<string?> ReleaseShardAsync(int shard)
    {
        CheckShard(shard);
        return await GrainFactory.GetGrain<IShardReplicationGrain>(shard).PinAsync(null);
    }

    /// <summary>
    /// Returns the replica silos other than the move's target: those wanted when the move began, even if one is unresponsive now, or else
    /// the in-sync ones.
    /// </summary>
    private string[] OthersOf(ShardStatus status, string silo) =>
        [.. (status.Wanted ?? status.InSync).Where(other => other != status.Primary && other != silo && membership.Current.Alive.Contains(other)).OrderByDescending(status.InSync.Contains).Take(settings.Current.Replicas)];

    /// <summary>Sets the new primary's replicas, unless they are already set, and pins it to its silo.</summary>
    private async Task<MoveProgress> SettleAsync(IShardReplicationGrain grain, string silo, IReadOnlyList<string>? known, string[] others)
    {
        string? problem = known is null ? await grain.WantAsync([.. others.Take(settings.Current.Replicas)], byOperator: true).AsTask().WaitAsync(StepTime) : null;
        problem ??= await grain.PinAsync(silo).AsTask().WaitAsync(StepTime);
        return new MoveProgress(problem is null, null, problem ?? "done");
    }

    private string? UnknownSilo(string silo)
    {
        ArgumentNullException.ThrowIfNull(silo);
        return membership.Current.Alive.Contains(silo) ? null : $"there is no silo {silo}; the silos are {string.Join(", ", membership.Current.Alive)}";
    }

    private static MoveProgress Stuck(string problem) => new(false, problem, "");

    private static string PhaseOf(ShardStatus status, string silo)
    {
        CopyStatus? copy = status.Copies.FirstOrDefault(copy => copy.Silo == silo);
        LinkStatus? link = status.Links.FirstOrDefault(link => link.Silo == silo);
        return (copy, link) switch
        {
            ({ LoadedEntries: > 0 }, _) => $"creating a copy: {copy!.LoadedEntries} entries so far",
            (_, { Phase: "Waiting" or "Leaving" }) => "waiting for the sync to start",
            (_, { Phase: "Online" }) => "the copy is catching up",
            _ => "a copy has been requested",
        };
    }

    private static LossReport Report(LossPlan plan, int shard) => new()
    {
        Shard = shard,
        Obstacle = plan.Obstacle,
        LostSilos = [.. plan.Lost.Select(copy => copy.Silo)],
        StoppedDisks = [.. plan.StoppedDisks.Select(copy => copy.Silo)],
        Silo = plan.Best?.Name.Silo ?? "",
        Empty = plan.Best is null,
        Epoch = plan.Best?.Position.Epoch ?? 0,
        Offset = plan.Best?.Position.Offset ?? 0,
        Entries = plan.Best?.Entries ?? 0,
        Unapplied = plan.Best?.Unapplied ?? 0,
        RecordedEpoch = plan.Epoch - 1,
    };

    [LoggerMessage(EventId = 2301, Level = LogLevel.Warning,
        Message = "Shard {Shard}: an operator accepted its loss; it continues with {Copy} in lineage {Lineage}. The previous record was {Before}")]
    private partial void LogLossAccepted(int shard, CopyName copy, Guid lineage, ShardRecord before);

    [LoggerMessage(EventId = 2309, Level = LogLevel.Warning,
        Message = "Shard {Shard}: its loss may leave transaction {Transaction} incomplete (home {Home}, shards {Shards}, committed: {IsCommitted})")]
    private partial void LogLossAffects(int shard, string transaction, int home, IReadOnlyList<int> shards, bool isCommitted);

    [LoggerMessage(EventId = 2302, Level = LogLevel.Debug, Message = "Shard {Shard} is not served yet: {Problem}")]
    private partial void LogNotServedYet(int shard, string problem);
}
