using Grid.Node.Copies;
using Grid.Replication.Demotion;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Membership;
using Grid.Silo.Services;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Metadata;

/// <summary>Plans a shard's takeover by reading its record and polling the silos of its in-sync set.</summary>
internal sealed partial class ShardPolls(
    ShardRecordStore records,
    ClusterBootstrap bootstrap,
    IGridSiloServiceClient silos,
    SiloMembership membership,
    CopyHost host,
    IOptions<GridOptions> options,
    ILogger<ShardPolls> logger,
    PeerDelays? delays = null,
    ExpectedHandOvers? handOvers = null)
{
    private const int MaxExtraTimeoutMs = 2000;

    private static readonly TimeSpan LossAnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>Plans a takeover from the record and the copies that respond in time.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="ignoreLocalPrimary">True for a grain that is about to take over on this silo, where the previous local primary no
    /// longer counts.</param>
    /// <returns>The plan and the record that it is based on. The record is null until the cluster is bootstrapped.</returns>
    /// <exception cref="GridRecordMissingException">The shard record has been lost.</exception>
    public async Task<(TakeoverPlan Plan, StoredRecord? Stored)> DecideAsync(int shard, bool ignoreLocalPrimary = false)
    {
        if (membership.Current.MissingData is { } missing)
            return (TakeoverPlan.Unavailable(0, missing), null);
        if (ignoreLocalPrimary && DecideHandOver(shard) is { } handedOver)
            return handedOver;
        StoredRecord? stored = await records.ReadAsync(shard);

        // A primary that started before the last step of bootstrap would make the other silos conclude that the store has lost its data.
        bool hadPrimary = stored is { Record.Epoch: > 0 };
        if (!hadPrimary && await bootstrap.WhyNotYetAsync() is { } notYet)
            return (TakeoverPlan.Unavailable(0, notYet), null);

        if (stored is null)
        {
            // The record was either created since the first read or lost.
            stored = await records.ReadAsync(shard);
            if (stored is null)
                return WhyNotLost(shard, null) is { } comesBack ? (TakeoverPlan.Unavailable(0, comesBack), null) : throw new GridRecordMissingException(shard);
        }

        SiloMembership.View view = membership.Current.Data;
        ShardRecord record = stored.Record;
        List<PolledCopy> polled = await PollAsync(record, view, ignoreLocalPrimary);
        TakeoverPlan plan = TakeoverPlan.Decide(record, polled, view.Alive, view.Active, view.Suspended);
        if ((plan.Verdict == TakeoverVerdict.Unavailable || plan.IsFromDisk) && !record.OnDisk.IsEmpty)
        {
            // A restarted silo has its on-disk copies under a new address, and this silo may not have seen it join yet.
            view = (await membership.RefreshAsync(StoreAttempt.TimeMax)).Data;
            polled = await PollAllAsync(record.Shard, view, ignoreLocalPrimary);
            plan = TakeoverPlan.Decide(record, polled, view.Alive, view.Active, view.Suspended);
        }

        return ((plan.IsLost || plan.IsFromDisk) && WhyNotLost(shard, record) is { } returning ? TakeoverPlan.Unavailable(record.Epoch, returning) : plan, stored);
    }

    /// <summary>
    /// Plans how a shard would continue if an operator accepted its loss. Also returns the record that the plan is based on, which has no
    /// ETag if it is missing from the store.
    /// </summary>
    public async Task<(LossPlan Plan, StoredRecord Stored)> DecideLossAsync(int shard)
    {
        StoredRecord? found = await records.ReadAsync(shard);
        StoredRecord stored = found ?? new StoredRecord(LossPlan.Forgotten(shard), ETag: null);

        // A silo that has just restarted from disk may have the best copy.
        SiloMembership.View view = (await membership.RefreshAsync(StoreAttempt.TimeMax)).Data;
        Dictionary<string, PolledCopy?> answers = [];
        CopyPoll?[] polled = await Task.WhenAll(view.Alive.Select(silo => AskAsync(shard, silo, LossAnswerTime)));
        foreach ((string silo, CopyPoll? poll) in view.Alive.Zip(polled))
        {
            if (poll is { } answer)
                answers[silo] = answer.Exists ? answer.ToPolled() : null;
        }

        LossPlan plan = LossPlan.Decide(stored.Record, answers, view.Alive);
        string? problem = membership.Current.MissingData
            ?? plan.Obstacle
            ?? (found is null ? await bootstrap.WhyNotYetAsync() : null)
            ?? WhyNotLost(shard, found?.Record);
        return (plan with { Obstacle = problem }, stored);
    }

    /// <summary>Plans from the inputs that a handover has delivered. Returns null unless they make this silo the primary.</summary>
    private (TakeoverPlan Plan, StoredRecord Stored)? DecideHandOver(int shard)
    {
        if (handOvers?.Take(shard) is not var (stored, previous))
            return null;
        SiloMembership.View view = membership.Current.Data;
        PolledCopy[] polled = [previous.ToPolled(), ToPolled(CopyReports.Poll(host, shard), ignoreLocalPrimary: true)];
        if (!TakeoverPlan.KnowsEnough(stored.Record, polled))
            return null;
        TakeoverPlan plan = TakeoverPlan.Decide(stored.Record, polled, view.Alive, view.Active, view.Suspended);
        return plan is { Verdict: TakeoverVerdict.Adopt, IsFromDisk: false } && plan.Silo == host.Silo ? (plan, stored) : null;
    }

    /// <summary>
    /// Returns the reason why an apparently lost shard may still recover, or null if there is nothing to wait for. While silos restore an
    /// emptied store, a joining silo sees neither them nor their records. Dead silos, in contrast, remain in the membership table.
    /// </summary>
    private string? WhyNotLost(int shard, ShardRecord? record)
    {
        if (bootstrap.KnownFor >= bootstrap.WriteBackTime)
            return null;
        if (record is null)
            return $"the metadata store has lost the record of shard {shard}, and the silos are restoring their records; this silo has just joined and may not see all of them yet, so wait and try again";
        string[] unknown = [.. record.InSync.Select(static copy => copy.Silo).Except(membership.Current.Members.Select(static member => member.SiloAddress.ToParsableString()))];
        return unknown.Length == 0
            ? null
            : $"the record of shard {shard} names {string.Join(", ", unknown)}, missing from the membership table: the store has lost rows, and the running silos are restoring them; this silo has just joined, so wait until it sees them";
    }

    private async Task<List<PolledCopy>> PollAsync(ShardRecord record, SiloMembership.View view, bool ignoreLocalPrimary)
    {
        List<Task<CopyPoll?>> polls = [.. record.InSync.Select(copy => copy.Silo).Distinct().Where(view.Reachable.Contains).Select(silo => AskAsync(record.Shard, silo, TimeSpan.FromMilliseconds(options.Value.PollTimeoutMs)))];
        List<PolledCopy> polled = [];
        while (polls.Count > 0 && !TakeoverPlan.KnowsEnough(record, polled))
        {
            Task<CopyPoll?> answered = await Task.WhenAny(polls);
            polls.Remove(answered);
            if (await answered is { } answer)
                polled.Add(ToPolled(answer, ignoreLocalPrimary));
        }

        return polled;
    }

    private async Task<List<PolledCopy>> PollAllAsync(int shard, SiloMembership.View view, bool ignoreLocalPrimary)
    {
        CopyPoll?[] answers = await Task.WhenAll(view.Reachable.Select(silo => AskAsync(shard, silo, TimeSpan.FromMilliseconds(options.Value.PollTimeoutMs))));
        return [.. answers.OfType<CopyPoll>().Select(answer => ToPolled(answer, ignoreLocalPrimary))];
    }

    private PolledCopy ToPolled(in CopyPoll answer, bool ignoreLocalPrimary) =>
        (answer with { HasPrimary = answer.HasPrimary && !(ignoreLocalPrimary && answer.Silo == host.Silo) }).ToPolled();

    /// <summary>Polls a silo about its copy of a shard. Returns null on timeout.</summary>
    public async Task<CopyPoll?> AskAsync(int shard, string silo, TimeSpan timeout) => silo == host.Silo
        ? CopyReports.Poll(host, shard)
        : await silos.AskAsync<CopyPoll?>(silo, async there => await there.PollAsync(shard), timeout + ExtraTimeout(silo), reason =>
        {
            LogNoAnswer(shard, silo, reason);
            return null;
        });

    /// <summary>Allows for a slow silo, because a shard that it has handed over is unavailable until it answers a poll.</summary>
    private TimeSpan ExtraTimeout(string silo) => TimeSpan.FromMilliseconds(Math.Min(2 * (delays?.UsualMs(silo) ?? 0), MaxExtraTimeoutMs));

    [LoggerMessage(EventId = 2232, Level = LogLevel.Debug, Message = "Shard {Shard}: failed to poll the copy on silo {Silo}: {Reason}")]
    private partial void LogNoAnswer(int shard, string silo, string reason);
}
