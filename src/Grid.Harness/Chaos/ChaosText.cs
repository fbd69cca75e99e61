using System.Globalization;
using Grid.Harness.Chaos.BackingStores;
using Grid.Harness.Chaos.Delivery;

namespace Grid.Harness.Chaos;

/// <summary>Prints chaos reports as text.</summary>
internal static class ChaosText
{
    public static void Show(IReadOnlyList<ChaosReport> reports)
    {
        foreach (ChaosReport report in reports)
        {
            foreach (string fault in report.Faults)
                Console.WriteLine($"  {fault}");
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"seed {report.Seed}: {report.Faults.Count} faults, {report.Outcomes.Values.Sum():N0} calls ({string.Join(", ", report.Outcomes.Select(static pair => $"{pair.Value} {pair.Key}"))}), max latency {report.LongestMs:0} ms"));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {report.Keys} keys checked: {report.Violated} not linearizable, {report.GaveUp} too complex to check; shards whose copies differ: {report.Differing}; shards without a primary: {report.Unavailable}"));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {report.Transfers:N0} transfers and {report.Pops:N0} pops checked: {report.AtomicViolations.Count} violations"));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {report.OrderedLists:N0} lists of unawaited calls checked: {report.OrderViolations.Count} violations"));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {report.NativeConsumers:N0} native and {report.RedisConsumers:N0} Redis consumers left: {report.ConsumerViolations.Count} violations"));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {report.RetryPairs:N0} calls without effect checked: {report.RetryViolations.Count} violations"));
            Console.WriteLine($"  failed calls: {string.Join(", ", report.FailedCalls.Select(static load => $"{load.Value} {load.Key}"))}");
            if (report.EmbeddedReads > 0)
                Console.WriteLine($"  replicas answered {report.ReplicaReads} of {report.EmbeddedReads} reads of embedded applications");
            if (report.Demotions > 0)
                Console.WriteLine($"  demotions of slow silos: {report.Demotions}");
            string apis = string.Join(", ", report.Transactions.Select(static api => $"{api.Value} {api.Key}"));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {report.Transactions.Values.Sum():N0} transactions checked ({apis}): {report.TransactionAnomalies.Count} anomalies"));
            string[] violations = [.. report.AtomicViolations, .. report.OrderViolations, .. report.ConsumerViolations, .. report.TransactionAnomalies];
            foreach (string violation in violations.Concat(report.RetryViolations))
                Console.WriteLine($"  VIOLATED: {violation}");
            Show("events", report.Events);
            Show("jobs", report.Jobs);
            foreach (RowReport rows in report.Rows)
                Show(rows);
            if (report.MustLose)
                Console.WriteLine(report.Violated > 0 ? "  the checker detected the expected write loss" : "  NOT FOUND: this round must lose writes, but the checker detected no loss");
            if (report.FloodWrites > 0)
                Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  flood: {report.FloodWrites:N0} acknowledged writes, {report.FloodWrong.Count} detected as lost; {report.FloodFailed:N0} calls failed or have an unknown outcome"));
            foreach (string wrong in report.FloodWrong)
                Console.WriteLine($"  LOST: {wrong}");
            foreach (string unexpected in report.Unexpected)
                Console.WriteLine($"  UNEXPECTED: {unexpected}");
            if (report.Problem is not null)
                Console.WriteLine($"  PROBLEM: {report.Problem}");
            if (report.Evidence is not null)
                Console.WriteLine($"  evidence: {report.Evidence}");
        }

        Console.WriteLine(reports.All(static report => report.IsGood) ? "all checks passed" : "checks FAILED");
    }

    private static void Show(RowReport report)
    {
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"  {report.Keyspace}: {report.Acknowledged:N0} writes, {report.Reads:N0} reads and {report.RowsCompared:N0} flushed rows " +
            $"checked: {report.Violations.Count} violations; {report.Failed:N0} more writes were refused or have an unknown outcome"));
        foreach (string violation in report.Violations)
            Console.WriteLine($"  VIOLATED: {violation}");
    }

    private static void Show(string items, DeliveryReport report)
    {
        if (report.Acknowledged + report.Failed == 0)
            return;
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"  {report.Acknowledged:N0} {items} checked: {report.Violations.Count} violations, {report.Duplicates:N0} repeated " +
            $"deliveries; {report.Failed:N0} more were refused or have an unknown outcome"));
        if (report.DeadLetters > 0)
            Console.WriteLine($"  faulty consumers caused {report.DeadLetters} dead letters and {report.Crashes} crashes");
        foreach (string violation in report.Violations)
            Console.WriteLine($"  VIOLATED: {violation}");
    }
}
