using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks for transactions that keep keys locked, and for keys that many transactions compete for.</summary>
internal static class TransactionChecks
{
    /// <summary>The age from which a transaction counts as stuck. It is longer than a failover, and than a transaction may run.</summary>
    public static readonly TimeSpan MinAge = TimeSpan.FromSeconds(30);

    private const int MinConflicts = 10_000;

    /// <summary>Checks a report of the transactions that are older than <see cref="MinAge"/>.</summary>
    public static void Check(TransactionReport report, Findings findings)
    {
        if (report.InDoubt is [var oldest, ..])
        {
            findings.Error("transactions.indoubt",
                $"{(report.HasMore ? "More than " : "")}{report.InDoubt.Count} transaction(s) are in doubt and keep their keys locked. The oldest " +
                $"began {Amounts.Seconds(TimeSpan.FromMilliseconds(oldest.AgeMs))} ago on shards {string.Join(", ", oldest.Shards.Prepend(oldest.Home))}.",
                "List them with 'grid transactions'. They finish when each of their shards has a primary, and a working disk for persisted writes.");
        }

        if (report.Conflicts is [{ Conflicts: >= MinConflicts } hottest, ..])
        {
            findings.Note("transactions.conflicts",
                $"A key in keyspace '{hottest.Key.Keyspace}' has had {Amounts.Count(hottest.Conflicts)} conflicts in the last ten minutes.",
                "Find it with 'grid transactions'. Split it into several keys, or give the keys that are used with it the same hash tag.");
        }
    }
}
