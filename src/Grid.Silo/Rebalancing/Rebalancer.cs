using System.Globalization;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Moves the cluster toward its target layout, a few shards at a time. One silo leads. Two leaders at once are harmless, because they only
/// set the desired placement, and the primary never reduces the number of copies to reach it.
/// </summary>
/// <remarks>
/// Once the layout has settled, the leader neither plans nor polls the placement. The other silos notify it when theirs changes.
/// </remarks>
internal sealed partial class Rebalancer(
    SiloMembership membership,
    SiloFactsCache siloFacts,
    CopyHost host,
    GridSettings settings,
    IGrainFactory grains,
    EventRing events,
    FailureReporter failureReporter,
    HandOvers handOvers,
    AwaitedSilos awaited,
    ILogger<Rebalancer> logger,
    TimeProvider time) : SiloLoop
{
    private const string PollTopic = "rebalance";

    private static readonly TimeSpan QuickPeriod = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan StepTime = TimeSpan.FromSeconds(3);

    /// <summary>How long draining silos have to hand over their primaries before new copies are created anyway.</summary>
    private static readonly TimeSpan HandOversFirst = TimeSpan.FromSeconds(3);

    /// <summary>
    /// How long a new primary stays in place, in milliseconds. An operator who moved it may be about to pin it, and moving it again
    /// immediately would block its writers twice.
    /// </summary>
    private const long StaysMs = 3000;

    private readonly Dictionary<int, (long Epoch, long SinceMs)> _since = [];
    private readonly WakeTimer _wake = new(AlignedTime.Of(time));
    private readonly RebalancePlan _plan = new();
    private readonly AffinityWatch _affinity = new(siloFacts, events, time);
    private SiloMembership.View? _seen;
    private long _changedAtMs;
    private long _handingOverSinceMs;
    private RebalanceStatus? _status;
    private Inputs? _settledOn;
    private (string Leader, long Revision) _notified = ("", 0);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The rebalance progress, or null if another silo is the leader.</summary>
    public RebalanceStatus? Status => Volatile.Read(ref _status);

    protected override void Dispose(bool disposing)
    {
        base.Dispose(disposing);
        _wake.Dispose();
    }

    /// <summary>Triggers an immediate check.</summary>
    public void Wake() => _wake.Wake();

    /// <summary>Handles another silo's report. A busy leader keeps its pace, because its own moves cause reports.</summary>
    public void OnReport(bool affectsLayout)
    {
        if (affectsLayout || Status is { Left: 0 })
            Wake();
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            TimeSpan pause = IdlePeriod;
            try
            {
                pause = await InspectAsync();
                failureReporter.Works(PollTopic, null, "the rebalancer can read the cluster layout again");
            }
            catch (Exception failure)
            {
                LogFailed(failure);
                failureReporter.Failed(PollTopic, EventSeverity.Warning, null, $"the rebalancer cannot read the cluster layout and is retrying: {failure.Message}");
            }

            await _wake.WaitAsync(pause, stopping);
        }
    }

    /// <summary>Returns the leader, which is the first of the staying silos by address, or null if no silo is active.</summary>
    private string? FindLeader(SiloMembership.View view)
    {
        IReadOnlyList<string> staying = siloFacts.Standings.Staying;
        IReadOnlyList<string> candidates = staying.Count > 0 ? staying : view.Active;
        return candidates.Count > 0 ? candidates[0] : null;
    }

    /// <summary>Notifies the leader if this silo's placement has changed.</summary>
    private async Task FollowAsync(string? leader)
    {
        _plan.Forget();
        _affinity.Forget();
        _since.Clear();
        Volatile.Write(ref _status, null);
        Volatile.Write(ref _settledOn, null);
        if (leader is null)
            return;
        (string, long) placement = (leader, siloFacts.Placement.ReadRevision());
        if (placement != _notified && await siloFacts.NotifyAsync(leader))
            _notified = placement;
    }

    /// <summary>Reads the cluster layout and takes the next steps.</summary>
    /// <returns>The time until the next inspection.</returns>
    private async Task<TimeSpan> InspectAsync()
    {
        SiloMembership.View all = membership.Current;
        SiloMembership.View view = all.Data;
        long nowMs = time.NowMs;
        if (HasChanged(all))
            _changedAtMs = nowMs;
        _seen = view;
        string? leader = FindLeader(view);
        if (leader != membership.Local)
        {
            await FollowAsync(leader);
            return IdlePeriod;
        }

        // Read these first, so that a change during this inspection causes another one.
        GridOptions options = settings.Current;
        string? affinity = await _affinity.UpdateAsync(options);
        Inputs inputs = new(view, options, affinity, siloFacts.Changes, siloFacts.Report().Revision, siloFacts.Placement.ReadRevision());
        if (inputs == _settledOn)
            return IdlePeriod;
        Volatile.Write(ref _settledOn, null);
        await siloFacts.CompleteAsync();
        PlacementPoll poll = await PlacementPoll.RunAsync(view, siloFacts);
        Standings standings = siloFacts.Standings;
        ShardPresent[] present = PresentOf(poll, standings, options);
        if (HandsOver(present, standings, nowMs))
            return QuickPeriod;

        string? delay = WhyNoBalancing(poll, options, nowMs);
        bool isQuiet = delay is null;
        LayoutSilo[] layout = [.. standings.ToLayout().Select(silo => silo with
        {
            Spares = poll.Spares.GetValueOrDefault(silo.Silo),
            CapacityBytes = poll.Capacities.GetValueOrDefault(silo.Silo),
            AttractsPrimaries = silo.Silo == affinity,
        })];
        _plan.EnoughCopies = options.MinInSync + 1;
        IReadOnlyList<(ShardPresent Shard, ShardStep Step)> steps =
            _plan.Next(present, options.Replicas, layout, options.Rebalance && isQuiet, options.MovesMax, nowMs);
        string? reason = options.Rebalance ? delay ?? standings.FindMissingShare() : null;
        string state = _plan.Left > 0 ? "Moving" : !options.Rebalance ? "Paused" : reason is null ? "Settled" : "Waiting";
        Volatile.Write(ref _status, _plan.ToStatus(host.Silo, state, nowMs) with { Affinity = affinity, Reason = reason });
        await TakeAllAsync(steps, present);
        await Task.WhenAll(layout.Where(silo => silo.Draining || (isQuiet && IsPlaced(silo))).SelectMany(ReleaseSpares));
        if (_plan.Left > 0 || !poll.IsComplete || (!isQuiet && standings.Vacating.Count > 0))
            return QuickPeriod;
        if (isQuiet && poll.Spares.Values.All(static shards => shards.Length == 0))
            Volatile.Write(ref _settledOn, inputs);
        return isQuiet ? IdlePeriod : UntilDelayEnds(options);
    }

    /// <summary>Returns why only mandatory moves may run, or null. Each of these states ends by itself.</summary>
    /// <remarks>Shares cannot be computed without all silos, and other moves would delay the handovers of a leaving one.</remarks>
    private string? WhyNoBalancing(PlacementPoll poll, GridOptions options, long nowMs) =>
        !poll.IsComplete ? "a silo has not reported its shards"
        : IsAnyLeaving() ? "a silo is leaving"
        : awaited.IsAny(nowMs) ? "a silo is expected to return with its copies (Grid:NodeLeftDelayMs, Grid:MaxPauseMs)"
        : nowMs - _changedAtMs < options.RebalanceDelayMs ? "the cluster has just changed (Grid:RebalanceDelayMs)"
        : null;

    private bool IsAnyLeaving() => siloFacts.Standings.Active.Any(static silo => silo.State.IsLeaving);

    /// <summary>Silos without data change the versions too, but replacing them all the time must not postpone balancing.</summary>
    private bool HasChanged(SiloMembership.View view)
    {
        if (_seen is not { } seen)
            return true;
        return view.Dataless.IsEmpty
            ? view.Version != seen.Version || view.Suspensions.Version != seen.Suspensions.Version
            : !view.Data.Alive.SequenceEqual(seen.Alive) || !view.Data.Active.SequenceEqual(seen.Active);
    }

    /// <summary>No balancing starts during the delay, and each poll takes the lock of every primary while replicas sync.</summary>
    private TimeSpan UntilDelayEnds(GridOptions options)
    {
        TimeSpan left = TimeSpan.FromMilliseconds(_changedAtMs + options.RebalanceDelayMs - time.NowMs);
        bool endsAboutNow = left >= -QuickPeriod && left <= IdlePeriod;
        if (!endsAboutNow)
            return IdlePeriod;
        return left > QuickPeriod ? left : QuickPeriod;
    }

    /// <summary>An unproven silo has yet to receive its share, for which its spares save a transfer.</summary>
    private bool IsPlaced(LayoutSilo silo) => _plan.Left == 0 && silo.Standing.State.Tenure == SiloTenure.Proven;

    private IEnumerable<Task> ReleaseSpares(LayoutSilo silo) =>
        (silo.Spares ?? []).Select(shard => grains.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(shard, silo.Silo)).ReleaseSpareAsync());

    /// <summary>
    /// Returns whether a draining silo is still handing over its primaries. Writes wait for those handovers, so no other move should run
    /// meanwhile, unless a shard is at risk of being lost.
    /// </summary>
    private bool HandsOver(ShardPresent[] present, Standings standings, long nowMs)
    {
        IReadOnlySet<string> draining = standings.Vacating;
        HashSet<string> staying = [.. standings.Staying];
        if (present.Any(shard => MoveSchedule.IsAtRisk(shard, staying)) || !present.Any(shard => draining.Contains(shard.Primary) && !shard.InSync.All(draining.Contains)))
        {
            _handingOverSinceMs = 0;
            return false;
        }

        if (_handingOverSinceMs == 0)
            _handingOverSinceMs = nowMs;
        return nowMs - _handingOverSinceMs < HandOversFirst.TotalMilliseconds;
    }

    /// <summary>Postpones a queued move if a silo has started leaving, because it would delay that silo's handovers.</summary>
    private string? WhyNotNow() => _handingOverSinceMs == 0 && IsAnyLeaving() ? "a leaving silo takes priority" : null;

    /// <summary>Returns every shard's placement, and notes the new primaries.</summary>
    private ShardPresent[] PresentOf(PlacementPoll poll, Standings standings, GridOptions options)
    {
        ShardPresent[] present = new ShardPresent[options.ShardCount];
        for (int shard = 0; shard < present.Length; shard++)
        {
            ShardPresent reported = poll.Shards.GetValueOrDefault(shard) ?? new ShardPresent(shard, "", [], [], null, 0);
            present[shard] = standings.CountDemoted(reported, options.MinInSync);
            long epoch = poll.EpochOf(shard);
            if (!_since.TryGetValue(shard, out (long Epoch, long SinceMs) known))
                _since[shard] = (epoch, long.MinValue / 2);
            else if (epoch > known.Epoch)
                _since[shard] = (epoch, time.NowMs);
        }

        return present;
    }

    /// <summary>A silo's first handover is its slowest, because it compiles code. It runs alone, and so blocks one shard.</summary>
    /// <remarks>The steps of a drain are urgent, and don't wait for it.</remarks>
    private async Task TakeAllAsync(IReadOnlyList<(ShardPresent Shard, ShardStep Step)> steps, ShardPresent[] present)
    {
        HashSet<string> withPrimaries = [.. present.Select(static shard => shard.Primary)];
        bool canWait = !withPrimaries.Overlaps(siloFacts.Standings.Vacating);
        ILookup<bool, (ShardPresent Shard, ShardStep Step)> byIsFirst =
            steps.ToLookup(next => canWait && next.Step.HandOverTo is { } receiver && withPrimaries.Add(receiver));
        foreach ((ShardPresent shard, ShardStep step) in byIsFirst[true])
            await TakeAsync(shard, step);
        await Task.WhenAll(byIsFirst[false].Select(next => TakeAsync(next.Shard, next.Step)));
    }

    private async Task TakeAsync(ShardPresent shard, ShardStep step)
    {
        IShardReplicationGrain grain = grains.GetGrain<IShardReplicationGrain>(shard.Shard);
        try
        {
            if (step.Want is { } want && await grain.WantAsync([.. want], byOperator: false).AsTask().WaitAsync(StepTime, time) is { } refused)
            {
                LogNotMoved(shard.Shard, refused);
                return;
            }

            if (step.HandOverTo is { } receiver && MayHandOver(shard, receiver))
            {
                LogHandsOver(shard.Shard, shard.Primary, receiver);
                if (!failureReporter.IsFailing(Moving(shard.Shard)))
                    events.Add(EventKind.Move, EventSeverity.Info, shard.Shard, 0, "the rebalancer is moving the primary", receiver);
                bool isUrgent = siloFacts.Standings[shard.Primary].IsVacating;
                if (await handOvers.MoveAsync(shard.Shard, shard.Primary, receiver, WhyNotNow, isUrgent) is { } problem)
                    NotMoved(shard.Shard, problem, receiver, isPutOff: WhyNotNow() is not null);
                else
                    failureReporter.Works(Moving(shard.Shard), shard.Shard, "the rebalancer moved the primary");
            }
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException)
        {
            NotMoved(shard.Shard, failure.Message, step.HandOverTo ?? "", isPutOff: false);
        }
    }

    private bool MayHandOver(ShardPresent shard, string receiver) =>
        handOvers.Pauses.Left(shard.Shard, receiver) == TimeSpan.Zero
        && (siloFacts.Standings[shard.Primary].IsVacating || time.NowMs - _since.GetValueOrDefault(shard.Shard).SinceMs >= StaysMs);

    private void NotMoved(int shard, string reason, string receiver, bool isPutOff)
    {
        LogNotMoved(shard, reason);
        if (!isPutOff)
            failureReporter.Failed(Moving(shard), EventSeverity.Warning, shard, $"the rebalancer could not move the shard and is retrying: {reason}", receiver);
    }

    private static string Moving(int shard) => string.Create(CultureInfo.InvariantCulture, $"rebalance, shard {shard}");

    /// <summary>Identifies everything that a plan depends on.</summary>
    private sealed record Inputs(
        SiloMembership.View View, GridOptions Options, string? Affinity, long Reports, long OwnFacts, long OwnPlacement);

    [LoggerMessage(EventId = 2517, Level = LogLevel.Warning, Message = "The rebalancer failed to read the cluster layout; retrying")]
    private partial void LogFailed(Exception failure);

    [LoggerMessage(EventId = 2518, Level = LogLevel.Debug, Message = "Shard {Shard}: moving the primary from {From} to {To}")]
    private partial void LogHandsOver(int shard, string from, string to);

    [LoggerMessage(EventId = 2519, Level = LogLevel.Debug, Message = "Shard {Shard} has not moved yet: {Reason}")]
    private partial void LogNotMoved(int shard, string reason);
}
