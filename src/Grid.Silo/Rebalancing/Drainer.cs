using Grid.Client.Contracts.Operator;
using Grid.Formats;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Layout;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Stores;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Drains this silo at shutdown or at an operator's request. Hands over its primaries, then waits until its copies are no longer needed.
/// The rebalancer creates the replacements, because it assigns nothing to a draining silo.
/// </summary>
internal sealed partial class Drainer(
    SiloMembership membership,
    SiloFactsCache siloFacts,
    SiloRole role,
    CopyHost host,
    GridSettings settings,
    PrimaryEvacuation evacuation,
    Rebalancer rebalancer,
    DiskRecording recording,
    EventRing events,
    TimeProvider time,
    ILogger<Drainer> logger,
    StoreDrain? stores = null,
    SiloPhases? phases = null) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>Runs before the rest of the silo stops.</summary>
    private const int Stage = ServiceLifecycleStage.Active + 1;

    private const int ListedMax = 16;

    /// <summary>The pauses between polls. With a disk, a drain usually waits only for its last takeover.</summary>
    private static readonly Backoff Polls = Backoff.FromMilliseconds(10, 200);

    private readonly CancellationTokenSource _enough = new();
    private Task? _leaving;
    private string[] _drainedTo = [];
    private bool _hasReportedLastCopies;

    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(nameof(Drainer), Stage, static _ => Task.CompletedTask, LeaveAsync);

    public void Dispose() => _enough.Dispose();

    /// <summary>Marks the silo as leaving, so that it is not ready and receives no new copies or primaries.</summary>
    public void Leave() => role.Leave();

    /// <summary>Stops waiting, so that the silo stops with the copies that it still has.</summary>
    public void EndWait() => _enough.Cancel();

    /// <summary>Starts or cancels a drain at an operator's request.</summary>
    /// <returns>Null on success; otherwise, the reason for the failure.</returns>
    public async Task<string?> SetByHandAsync(bool draining)
    {
        if (role.Leaves)
            return draining ? null : $"silo {host.Silo} is about to stop";
        role.DrainsByHand = draining;
        LogByHand(draining);
        events.Add(EventKind.Drain, EventSeverity.Info, draining ? "an operator started draining this silo" : "an operator canceled draining this silo");
        await siloFacts.AnnounceAsync();
        rebalancer.Wake();

        if (draining && stores is not null)
            _ = stores.FlushAsync(isFinal: false, _enough.Token);

        // Once the silo is leaving, the time-limited shutdown drain takes over.
        if (draining)
            _ = Task.Run(() => EmptyAsync(() => role is { DrainsByHand: true, Leaves: false }, _enough.Token), CancellationToken.None);
        return null;
    }

    /// <summary>Starts the shutdown drain, unless it has started. The silo keeps serving until it stops. Not thread-safe.</summary>
    public Task BeginLeaveAsync(CancellationToken cancellation) => _leaving ??= AnnounceAndDrainAsync(cancellation);

    /// <summary>Completes the drain when the silo stops.</summary>
    private async Task LeaveAsync(CancellationToken cancellation)
    {
        // A silo may have joined while the application was finishing its requests.
        if (_leaving is { IsCompleted: true } && evacuation.Targets().Except(_drainedTo).Any())
            await DrainAsync(cancellation);
        await BeginLeaveAsync(cancellation);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _enough.Token);
        await (stores?.FlushAsync(isFinal: true, limit.Token) ?? Task.CompletedTask);
        role.End();
    }

    private async Task AnnounceAndDrainAsync(CancellationToken cancellation)
    {
        phases?.Stop.Begin("announce");
        role.Leave();

        // Even a silo without copies announces this. If all silos stop, the membership may no longer change, and the others would wait
        // for this silo to take their copies.
        if (!cancellation.IsCancellationRequested)
            await siloFacts.AnnounceAsync();

        // If all silos stop at once, the shards soon lose the replicas that must confirm a batch.
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _enough.Token);
        phases?.Stop.Begin("stores");
        await (stores?.FlushAsync(isFinal: false, limit.Token) ?? Task.CompletedTask);
        phases?.Stop.Begin("handovers");
        await DrainAsync(cancellation);
        _drainedTo = evacuation.Targets();
        phases?.Stop.Begin("application");
    }

    private async Task DrainAsync(CancellationToken cancellation)
    {
        int limitMs = settings.Current.DrainMs;
        if (limitMs == 0 || cancellation.IsCancellationRequested || host.All.All(copy => copy.Copy.State == CopyState.Empty))
            return;
        using CancellationTokenSource timeout = new(TimeSpan.FromMilliseconds(limitMs), time);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _enough.Token, timeout.Token);
        int copies = host.All.Count;
        LogLeaving(copies, limitMs);
        events.Add(EventKind.Drain, EventSeverity.Info, $"the silo is stopping and handing over its {copies} copies");
        rebalancer.Wake();
        IReadOnlyList<ShardCover>? covered = await EmptyAsync(static () => true, limit.Token);
        await recording.WaitAsync(limit.Token);
        ShardCover[] underReplicated = [.. (covered ?? []).Where(static shard => shard.IsUnderReplicated)];
        if (covered is null || covered.Any(static shard => shard.Elsewhere is null))
        {
            LogUnknown();
            events.Add(EventKind.Drain, EventSeverity.Warning, "the silo is leaving without knowing whether its shards have other copies");
        }
        else if (underReplicated.Length == 0)
        {
            LogEmpty();
            events.Add(EventKind.Drain, EventSeverity.Info, "all of the silo's shards have moved to other silos");
        }

        if (underReplicated.Length > 0)
            ReportUnderReplicated(underReplicated);
    }

    private void ReportUnderReplicated(ShardCover[] underReplicated)
    {
        events.Add(EventKind.Drain, EventSeverity.Warning, $"the silo is leaving {underReplicated.Length} shards under-replicated");
        bool hasRemainingSilos = evacuation.Targets().Length > 0;
        if (hasRemainingSilos)
            LogUnderReplicated(underReplicated.Length, List(underReplicated, static shard => $"{shard.Shard} ({shard.Elsewhere} of {shard.Wanted})"));
        ShardCover[] last = [.. underReplicated.Where(static shard => shard.IsLast)];
        if (last.Length == 0)
            return;
        if (siloFacts.IsOnDisk)
        {
            LogLastOnDisk(hasRemainingSilos ? LogLevel.Warning : LogLevel.Information, last.Length);
            return;
        }

        if (!hasRemainingSilos)
        {
            if (settings.Current.UsesDataDirectory)
                LogLastOnFailedDisk(last.Length);
            else if (membership.Current.Active.Select(siloFacts.Of).Any(static silo => silo is { IsDataless: true, Leaving: false }))
                LogOnlyDatalessRemain(last.Length);
            else
                LogNoSiloRemains(last.Length);
            return;
        }

        events.Add(EventKind.Drain, EventSeverity.Error, $"the silo is stopping with {last.Length} shards that have no copy on a remaining silo: {List(last, static shard => $"{shard.Shard}")}");
        LogTakesLast(last.Length, List(last, static shard => $"{shard.Shard}"));
    }

    private static string List(ShardCover[] shards, Func<ShardCover, string> text) => string.Join(", ", shards.Take(ListedMax).Select(text)) + (shards.Length > ListedMax ? " ..." : "");

    /// <summary>Reports once that some shards would be lost if the silo stopped now.</summary>
    private void ReportLastCopies(IReadOnlyList<ShardCover> cover)
    {
        ShardCover[] last = [.. cover.Where(static shard => shard is { IsLast: true, IsCovered: false, LacksPrimary: false })];
        if (last.Length == 0 || _hasReportedLastCopies || !role.Leaves)
            return;
        _hasReportedLastCopies = true;
        string which = List(last, static shard => $"{shard.Shard}");
        events.Add(EventKind.Drain, EventSeverity.Warning, $"{last.Length} shards of this silo have no copy on a remaining silo yet; waiting for them: {which}");
        LogWaitsForLast(last.Length, settings.Current.DrainMs / 1000, which);
    }

    /// <summary>Drains until no copy is needed on this silo, the drain is canceled, or the time and its extension are up.</summary>
    /// <returns>The silo's shards with the number of other copies of each, or null if that could not be determined.</returns>
    private async Task<IReadOnlyList<ShardCover>?> EmptyAsync(Func<bool> isWanted, CancellationToken timeLimit)
    {
        CancellationToken canceled = _enough.Token;
        IReadOnlyList<ShardCover>? left = null;
        DrainExtension extension = new(settings.Current.MaxPauseMs);
        bool isExtended = false;
        for (int polls = 1; ; polls++)
        {
            try
            {
                await siloFacts.RefreshAsync();
                await evacuation.HandOverAsync(isDrain: true, () => MustEnd() ? "the silo has stopped waiting" : null);
                if (role.Leaves && !evacuation.HasPrimaries())
                    phases?.Stop.Begin("copies");
                left = await CoverAsync(extension);
                ReportLastCopies(left);
            }
            catch (Exception failure)
            {
                // Retry after any error, because giving up could lose the silo's shards.
                LogFailed(failure);
            }

            bool isCovered = left is not null && left.All(static shard => shard.IsCovered);
            if (MustEnd() || !isWanted() || (isCovered && !evacuation.HasPrimaries()))
                return left;
            if (timeLimit.IsCancellationRequested && !isExtended)
            {
                isExtended = true;
                LogExtended();
            }

            await Task.Delay(Polls.GetDelay(polls), time, isExtended ? canceled : timeLimit)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        bool MustEnd() => canceled.IsCancellationRequested || (timeLimit.IsCancellationRequested && !extension.IsNeeded(time.NowMs));
    }

    /// <summary>Returns whether a silo is joining, because it can take the copies when no other silo is left.</summary>
    private bool IsAnyJoining() => membership.Current.Data.Members.Any(static member => member.Status is Orleans.Runtime.SiloStatus.Created or Orleans.Runtime.SiloStatus.Joining);

    /// <summary>Counts the in-sync copies on remaining silos for each shard with a copy on this silo.</summary>
    private async Task<IReadOnlyList<ShardCover>> CoverAsync(DrainExtension extension)
    {
        string[] targets = evacuation.Targets();
        Standings standings = siloFacts.Standings;
        string[] paused = [.. membership.Current.Data.Suspended.Where(silo => silo != host.Silo && !standings[silo].IsVacating)];
        int wanted = settings.Current.Replicas + 1;

        // Copies that will return with this silo are not replaced, as long as the shard stays writable without them.
        int needed = siloFacts.Own.Returns ? Math.Min(wanted, settings.Current.MinInSync + 1) : wanted;
        bool isReceiverExpected = paused.Length > 0 || IsAnyJoining();
        PlacementPoll poll = await PlacementPoll.RunAsync(membership.Current, siloFacts);
        int[] own = [.. host.All.Where(static copy => copy.Copy.State != CopyState.Empty).Select(static copy => copy.Shard).Order()];
        extension.Observe(own.Select(poll.Shards.GetValueOrDefault).OfType<ShardPresent>(), [.. targets, .. paused], time.NowMs);
        return [.. own.Select(shard => new ShardCover(shard, CountElsewhere(shard), needed, targets.Length, isReceiverExpected)
        {
            LacksPrimary = !poll.Shards.ContainsKey(shard),
        })];

        int? CountElsewhere(int shard)
        {
            if (poll.Shards.TryGetValue(shard, out ShardPresent? present))
                return standings.CountDemoted(present, settings.Current.MinInSync).InSync.Count(targets.Contains);
            return poll.IsComplete || targets.Length == 0 ? 0 : null;
        }
    }

    [LoggerMessage(EventId = 2506, Level = LogLevel.Information, Message = "Operator set draining to {Draining}")]
    private partial void LogByHand(bool draining);

    [LoggerMessage(EventId = 2507, Level = LogLevel.Information,
        Message = "The silo is leaving: handing over its {Copies} copies and waiting up to {LimitMs} ms for them to move")]
    private partial void LogLeaving(int copies, int limitMs);

    [LoggerMessage(EventId = 2508, Level = LogLevel.Information, Message = "All of the silo's shards have moved to other silos")]
    private partial void LogEmpty();

    [LoggerMessage(EventId = 2509, Level = LogLevel.Warning, Message = "The silo is leaving {Shards} shards under-replicated: {Which}")]
    private partial void LogUnderReplicated(int shards, string which);

    [LoggerMessage(EventId = 2510, Level = LogLevel.Warning,
        Message = "{Shards} shards of this silo have no copy on a remaining silo; waiting for them for {Seconds} s, and longer while they move: {Which}")]
    private partial void LogWaitsForLast(int shards, int seconds, string which);

    [LoggerMessage(EventId = 2530, Level = LogLevel.Warning,
        Message = "The time to stop is up, but a remaining silo is still receiving the last copy of a shard; waiting for that transfer")]
    private partial void LogExtended();

    [LoggerMessage(EventId = 2511, Level = LogLevel.Error,
        Message = "The silo is stopping with {Shards} shards that have no copy on a remaining silo: {Which}. Their data is lost unless another leaving silo has a copy and hands it over. Check the log for failed syncs, and stop fewer silos at once")]
    private partial void LogTakesLast(int shards, string which);

    [LoggerMessage(EventId = 2512, Level = LogLevel.Information,
        Message = "No other silo remains: the data of {Shards} shards is lost when the last silo stops. Run 'grid backup DIRECTORY' first, or set Grid:DataDirectory so that the silos restore their data from disk")]
    private partial void LogNoSiloRemains(int shards);

    [LoggerMessage(EventId = 2591, Level = LogLevel.Error,
        Message = "The data of {Shards} shards is lost with this silo, because all remaining silos have Grid:HoldsData=false. Keep silos " +
            "that hold data running, or set Grid:DataDirectory on them")]
    private partial void LogOnlyDatalessRemain(int shards);

    [LoggerMessage(EventId = 2539, Level = LogLevel.Warning,
        Message = "No other silo with data remains, and this silo cannot write to its disk: the latest writes of {Shards} shards are " +
            "lost unless another silo has saved them. Free up space or repair the disk before the next start")]
    private partial void LogLastOnFailedDisk(int shards);

    [LoggerMessage(
        EventId = 2513,
        Message = "No remaining silo has a copy of {Shards} shards. Their data is on this silo's disk and becomes available again when the silo restarts")]
    private partial void LogLastOnDisk(LogLevel level, int shards);

    [LoggerMessage(EventId = 2514, Level = LogLevel.Warning,
        Message = "The silo is leaving without knowing whether its shards have other copies, because the other silos did not respond")]
    private partial void LogUnknown();

    [LoggerMessage(EventId = 2516, Level = LogLevel.Information, Message = "Failed to determine where this silo's shards are; retrying")]
    private partial void LogFailed(Exception failure);
}
