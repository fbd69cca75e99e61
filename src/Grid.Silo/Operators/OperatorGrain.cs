using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Replication.Takeover;
using Grid.Security;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Operators;
using Grid.Silo.Rebalancing;
using Grid.Silo.Services;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;

namespace Grid.Silo.Grains;

/// <summary>
/// Serves operators' queries and commands by calling every silo and merging the responses. It is stateless, so any activation will do.
/// </summary>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-operator")]
internal sealed partial class OperatorGrain(
    IGridSiloServiceClient silos,
    SiloMembership membership,
    ShardPolls polls,
    ShardRecordStore records,
    SiloFactsCache siloFacts,
    HandOvers handOvers,
    GridSettings settings,
    RecordPromise promise,
    ClusterBootstrap bootstrap,
    EventRing events,
    IOptions<GridOptions> options,
    TimeProvider time,
    ILogger<OperatorGrain> logger,
    CallGate gate,
    VoterStatus? voters = null) : Grain, IGridOperatorGrain, IIncomingGrainCallFilter
{
    private const int DigestAttempts = 4;
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>The timeout for choosing an export source. The choice is made once, so a briefly busy silo must not be skipped.</summary>
    private static readonly TimeSpan SourceTime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan DigestTime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan DigestPause = TimeSpan.FromMilliseconds(300);

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) => InvokeHidingKeysAsync(context);

    /// <inheritdoc/>
    public async Task<ClusterStatus> GetStatusAsync()
    {
        SiloMembership.View view = membership.Current;
        Task<RecordsStatus?> asked = voters?.AskAsync(CancellationToken.None) ?? Task.FromResult<RecordsStatus?>(null);
        SiloAnswer[] answers = await AskAllAsync(view);
        List<ShardStatus> shards = StatusReport.MergeShards(answers, options.Value.ShardCount);
        await ExplainAsync(shards);
        RecordsStatus? kept = await asked;
        string[] notes =
        [
            .. StatusReport.Suspensions(view),
            .. RegisterWarnings.Of(kept),
            .. StatusReport.Losses(bootstrap.Known, time.GetUtcNow()),
            .. await promise.WarningsAsync(),
        ];

        // A silent silo without data hides no copies.
        SiloAnswer[] relevant = Array.FindAll(answers, answer => answer.Copies is not null || !membership.IsDataless(answer.Silo));
        return new ClusterStatus
        {
            Silos = StatusReport.Silos(view, answers),
            Shards = shards,
            Replicas = settings.Current.Replicas,
            Rebalance = answers.Select(answer => answer.Copies?.Rebalance).FirstOrDefault(rebalance => rebalance is not null),
            Records = kept,
            FormatLevel = bootstrap.Known?.FormatLevel ?? FormatLevels.Required,
            Limited = LimitCensus.Merge(answers.SelectMany(static answer => answer.Copies?.Limited ?? [])),
            BackingStores = BackingStoreReport.Merge(answers),
            ResourceWarnings = Array.FindAll(StatusReport.ResourceWarnings(answers), static warning => !warning.IsNote),
            ResourceNotes = Array.FindAll(StatusReport.ResourceWarnings(answers), static warning => warning.IsNote),
            Warnings = StatusReport.Warnings(settings.Current, notes, relevant, shards),
        };
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<CopyDigest>> DigestAsync(int shard)
    {
        CheckShard(shard);
        for (int attempt = 1; ; attempt++)
        {
            CopyDigest[] digests = await DigestOnceAsync(shard);
            if (attempt == DigestAttempts || digests.Select(copy => copy.Offset).Distinct().Count() <= 1)
                return SessionDigests.MakeComparable(digests);

            // Replicas apply committed mutations with their next stream item, which is a heartbeat if there are no writes.
            await Task.Delay(DigestPause);
        }
    }

    /// <inheritdoc/>
    public async Task<string?> DropReplicaAsync(int shard, string silo)
    {
        CheckShard(shard);
        ArgumentNullException.ThrowIfNull(silo);
        if (!membership.Current.Alive.Contains(silo))
            return $"there is no silo {silo}; the silos are {string.Join(", ", membership.Current.Alive)}";
        return await silos.At(silo).DropReplicaAsync(shard);
    }

    /// <inheritdoc/>
    public async Task<IExportGrain> OpenExportAsync(int shard)
    {
        CheckShard(shard);
        SiloAnswer[] answers = await AskAllAsync(membership.Current, SourceTime);
        string source = StatusReport.BestToRead(StatusReport.MergeShards(answers, options.Value.ShardCount)[shard])
            ?? throw new InvalidOperationException($"Shard {shard} has no complete copy to export. Check the status, and export again when the shard has a primary.");
        return GrainFactory.GetGrain<IExportGrain>(SiloBoundKey.ForReader("export", shard, source));
    }

    private void CheckShard(int shard)
    {
        if (shard < 0 || shard >= options.Value.ShardCount)
            throw new ArgumentOutOfRangeException(nameof(shard), shard, $"The cluster has shards 0 to {options.Value.ShardCount - 1}.");
    }

    private Task<SiloAnswer[]> AskAllAsync(SiloMembership.View view, TimeSpan? timeout = null) =>
        Task.WhenAll(view.Reachable.Select(silo => AskAsync(silo, timeout ?? AnswerTime)));

    private async Task<SiloAnswer> AskAsync(string silo, TimeSpan timeout) => new(silo, await silos.AskAsync(silo, static there => there.GetCopiesAsync(), timeout, LogNoAnswer));

    private async Task<CopyDigest[]> DigestOnceAsync(int shard)
    {
        CopyDigest?[] digests = await Task.WhenAll(membership.Current.Reachable.Select(silo => DigestAsync(shard, silo)));
        return [.. digests.OfType<CopyDigest>().OrderByDescending(copy => copy.IsPrimary).ThenBy(copy => copy.Silo, StringComparer.Ordinal)];
    }

    private Task<CopyDigest?> DigestAsync(int shard, string silo) => silos.AskAsync(silo, there => there.DigestAsync(shard), DigestTime, reason =>
    {
        LogNoAnswer(silo, reason);
        return new CopyDigest { Shard = shard, Silo = silo, Problem = $"the silo did not respond: {reason}" };
    });

    /// <summary>Adds the reason to each shard that has no primary.</summary>
    private async Task ExplainAsync(List<ShardStatus> shards)
    {
        ShardStatus[] silent = [.. shards.Where(shard => shard.Primary is null)];
        (string Reason, bool Lost)[] reasons = await Task.WhenAll(silent.Select(shard => WhyAsync(shard.Shard)));
        for (int i = 0; i < silent.Length; i++)
            shards[silent[i].Shard] = silent[i] with { Problem = reasons[i].Reason, Lost = reasons[i].Lost };
    }

    private async Task<(string Reason, bool Lost)> WhyAsync(int shard)
    {
        try
        {
            TakeoverPlan plan = (await polls.DecideAsync(shard).WaitAsync(AnswerTime)).Plan;
            return (plan.Reason, plan.IsLost);
        }
        catch (GridRecordMissingException missing)
        {
            return (missing.Message, false);
        }
        catch (Exception failure)
        {
            // Stores throw their own exception types, and the rest of the status matters most during a store outage.
            return ($"its record cannot be read: {failure.Message}", false);
        }
    }

    [LoggerMessage(EventId = 2303, Level = LogLevel.Information, Message = "Silo {Silo} did not respond to an operator's query: {Reason}")]
    private partial void LogNoAnswer(string silo, string reason);
}

/// <summary>A silo's report on its copies, which is null if it did not respond in time.</summary>
internal sealed record SiloAnswer(string Silo, SiloCopies? Copies);
