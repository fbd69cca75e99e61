using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Silo.Contracts;

namespace Grid.Silo.Operators;

/// <summary>Reports the transactions of a silo's copies, and merges the reports of several silos.</summary>
internal static class TransactionCensus
{
    /// <summary>Returns the marks of the silo's primaries that hold their leases. Any other primary may have been replaced.</summary>
    /// <remarks>A conversion counts as a transaction of every shard, so that no cut tears it.</remarks>
    public static ShardMark[] MarksOf(CopyHost host, TimeProvider time, Func<KeyspaceRouting> routing) =>
    [
        .. host.All.Select(hosted => hosted.Use(_ => hosted.Primary is { IsDown: false } primary && primary.HoldsLease(time.Now)
            ? MarkOf(hosted.Shard, primary, routing())
            : null)).OfType<ShardMark>(),
    ];

    /// <summary>Reports the transactions of the silo's primaries.</summary>
    /// <param name="host">The silo's copies.</param>
    /// <param name="query">Selects the transactions.</param>
    /// <param name="now">The current time.</param>
    public static TransactionReport Of(CopyHost host, TransactionQuery query, Instant now) => Merge(host.All.Select(hosted => hosted.Use(copy =>
    {
        bool isSurvivor = (copy.Shard, host.Silo) == (query.Shard, query.Survivor) && copy.State == CopyState.Complete && !hosted.IsFreed;
        if (hosted.Primary is not { IsDown: false } primary)
            return new TransactionReport { InDoubt = isSurvivor ? InDoubt(copy, query, now) : [] };
        return new TransactionReport
        {
            InDoubt = InDoubt(copy, query, now),
            Conflicts =
            [
                .. primary.Transactions.Conflicts.Top(now.MonotonicMs)
                    .Select(hot => new KeyConflicts(ReportedKey.Of(hot.Keyspace, hot.Key), copy.Shard, hot.Count)),
            ],
            SharedPrefixes =
            [
                .. primary.SharedPrefixes.Top(now)
                    .Select(static one => new SharedPrefix(ReportedKey.Of(one.Keyspace, one.Prefix), one.Calls)),
            ],
        };
    })));

    /// <summary>Joins the parts of each transaction, and limits the lists.</summary>
    public static TransactionReport Merge(IEnumerable<TransactionReport> reports)
    {
        TransactionReport[] all = [.. reports];
        InDoubtTransaction[] inDoubt =
        [
            .. all.SelectMany(static report => report.InDoubt).GroupBy(static part => (part.Id, part.Home))
                .Select(static parts => new InDoubtTransaction(
                    parts.Key.Id,
                    parts.Key.Home,
                    parts.Any(static part => part.IsCommitted),
                    [.. parts.SelectMany(static part => part.Shards).Distinct().Order()],
                    parts.Max(static part => part.AgeMs),
                    [.. parts.SelectMany(static part => part.Keys).Take(InDoubtTransaction.MaxKeys)]))
                .OrderByDescending(static one => one.AgeMs).ThenBy(static one => one.Id, StringComparer.Ordinal),
        ];
        return new TransactionReport
        {
            InDoubt = [.. inDoubt.Take(TransactionReport.MaxListed)],
            HasMore = inDoubt.Length > TransactionReport.MaxListed || all.Any(static report => report.HasMore),
            Conflicts = [.. all.SelectMany(static report => report.Conflicts).OrderByDescending(static one => one.Conflicts).Take(TransactionReport.MaxListed)],
            SharedPrefixes =
            [
                .. all.SelectMany(static report => report.SharedPrefixes ?? [])
                    .GroupBy(static one => one.Prefix)
                    .Select(static same => new SharedPrefix(same.Key, same.Sum(static one => one.Transactions)))
                    .OrderByDescending(static one => one.Transactions)
                    .Take(TransactionReport.MaxListed),
            ],
        };
    }

    /// <summary>Removes the prefixes that have a rule by now.</summary>
    public static TransactionReport WithoutRuled(TransactionReport report, KeyspaceRouting routing) => report with
    {
        SharedPrefixes = report.SharedPrefixes?
            .Where(one => !PrefixRules.Split(routing.RulesOf(one.Prefix.Keyspace)?.Text).Contains($"{one.Prefix.Text}{{}}:"))
            .ToArray(),
    };

    private static ShardMark MarkOf(int shard, ShardPrimary primary, KeyspaceRouting routing)
    {
        long decided = primary.Transactions.Decided + routing.Conversions;
        int inFlight = primary.Transactions.InFlight + (routing.Relocation is null ? 0 : 1);
        return new ShardMark(shard, primary.Epoch, decided, inFlight, primary.LogEnd) { MovingKeyspace = routing.Relocation?.Keyspace };
    }

    private static InDoubtTransaction[] InDoubt(ShardCopy copy, TransactionQuery query, Instant now)
    {
        TransactionRecords records = TransactionRecords.Read(copy.Store);
        IEnumerable<InDoubtTransaction> prepared = records.Prepares.Select(prepare => Part(
            prepare.Id,
            isCommitted: false,
            [copy.Shard],
            prepare.StartedMs,
            [.. prepare.Keys.Take(InDoubtTransaction.MaxKeys).Select(static key => ReportedKey.Of(key.Keyspace, key.Key))]));
        IEnumerable<InDoubtTransaction> decided = records.Decisions.Select(decision => Part(
            decision.Id, isCommitted: true, [.. decision.Record.Parts.Select(static part => part.Shard)], decision.Record.StartedMs, []));
        return
        [
            .. prepared.Concat(decided)
                .Where(one => one.AgeMs >= query.MinAgeMs && (query.Shard is not { } shard || one.Home == shard || one.Shards.Contains(shard))),
        ];

        InDoubtTransaction Part(TransactionId id, bool isCommitted, int[] shards, long startedMs, ReportedKey[] keys) =>
            new(id.ToString(), id.Home, isCommitted, shards, Math.Max(0, now.UnixMs - startedMs), keys);
    }
}
