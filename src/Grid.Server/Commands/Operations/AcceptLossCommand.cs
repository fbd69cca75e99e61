using System.Collections.Concurrent;
using System.CommandLine;
using System.Globalization;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Grid.Silo.Operators;

namespace Grid.Server.Commands.Operations;

/// <summary><c>grid shard accept-loss</c>: after one confirmation, recovers shards that have no available in-sync copy.</summary>
internal static class AcceptLossCommand
{
    /// <summary>The maximum number of concurrent requests. Each request waits for a lease period before it decides.</summary>
    private const int AtOnceMax = 32;

    public static Command Create()
    {
        Argument<string> shard = new("SHARD")
        {
            Description = "A shard number, a list or range (3,7,10-20), or all for every shard that has lost its data.",
        };
        Option<bool> yes = new("--yes", "-y") { Description = "Skip the confirmation prompt." };
        ConnectOptions connect = new();
        Command accept = new("accept-loss",
            "Recover shards that have no available in-sync copy, using the best surviving complete copy or starting empty. Data that " +
            "existed only on the lost copies is permanently lost.")
        { shard, yes };
        connect.AddTo(accept);
        accept.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
            string named = parsed.GetValue(shard)!.Trim();
            bool all = named.Equals("all", StringComparison.OrdinalIgnoreCase);
            int[] shards = all ? [.. status.Shards.Where(static known => known.Primary is null).Select(static known => known.Shard)] : ShardNumbers.Parse(named, status.Shards.Count);
            if (shards.Length == 0)
            {
                await Console.Out.WriteLineAsync(
                    $"All {status.Shards.Count} shards have a primary: there is no loss to accept.",
                    CancellationToken.None);
                return ExitCode.Done;
            }

            return shards.Length == 1 && !all
                ? await AcceptOneAsync(cluster.Operator, status, shards[0], parsed.GetValue(yes))
                : await AcceptManyAsync(cluster.Operator, status, shards, parsed.GetValue(yes), cancellation);
        });
        return accept;
    }

    private static async Task<int> AcceptOneAsync(IGridOperatorGrain grid, ClusterStatus status, int shard, bool yes)
    {
        LossReport plan = await grid.PlanLossAsync(shard);
        Refuse(status, plan);
        await Console.Out.WriteLineAsync(Describe(status, plan));
        await Console.Out.WriteAsync(DescribeDisks(status, [plan]) + DescribeTransactions([plan]));
        if (!yes && !Confirms($"Accept the loss? Type the shard's number, {shard}, to continue: ", shard))
            throw new CommandException(ExitCode.No, "nothing was done.");
        LossReport done = await grid.AcceptLossAsync(shard);
        Refuse(status, done);
        await Console.Out.WriteLineAsync(
            $"Shard {shard} resumed {(done.Empty ? "empty" : "from that copy")} on {SiloNames.Of(status, done.Silo)} with a new lineage; " +
            $"see 'grid status'.");
        return ExitCode.Done;
    }

    private static async Task<int> AcceptManyAsync(IGridOperatorGrain grid, ClusterStatus status, int[] shards, bool yes, CancellationToken cancellation)
    {
        LossReport[] plans = await ForEachAsync("Searching for surviving copies", shards, grid.PlanLossAsync, cancellation);
        Announce(status, plans);
        LossReport[] lost = [.. plans.Where(static plan => plan.Obstacle is null)];
        if (lost.Length == 0)
            throw new CommandException(ExitCode.Failed, "no loss can be accepted now; nothing was done.");
        await Console.Out.WriteLineAsync(DescribeAll(lost), CancellationToken.None);
        await Console.Out.WriteAsync(DescribeDisks(status, lost) + DescribeTransactions(lost), CancellationToken.None);
        if (!yes && !Confirms(string.Create(CultureInfo.InvariantCulture,
            $"Accept the loss of {Shards(lost.Length)}? Type the number of shards, {lost.Length}, to continue: "), lost.Length))
            throw new CommandException(ExitCode.No, "nothing was done.");
        LossReport[] done = await ForEachAsync("Accepting", [.. lost.Select(static plan => plan.Shard)], grid.AcceptLossAsync, cancellation);
        Announce(status, done);
        int accepted = done.Count(static report => report.Obstacle is null);
        await Console.Out.WriteLineAsync(string.Create(
            CultureInfo.InvariantCulture,
            $"{accepted} of {Shards(shards.Length)} resumed, {done.Count(static report => report is { Obstacle: null, Empty: true })} of " +
                $"them empty, each with a new lineage; see 'grid status'."), CancellationToken.None);
        return accepted == shards.Length ? ExitCode.Done : ExitCode.Failed;
    }

    /// <summary>Describes the combined data loss of several shards.</summary>
    internal static string DescribeAll(IReadOnlyCollection<LossReport> lost)
    {
        LossReport[] empty = [.. lost.Where(static plan => plan.Empty)];
        LossReport[] kept = [.. lost.Where(static plan => !plan.Empty)];
        string silos = Endpoints(lost.SelectMany(static plan => plan.LostSilos));
        List<string> lines = [$"{Shards(lost.Count)} lost every in-sync copy{(silos.Length > 0 ? $"; the copies were on {silos}" : "")}."];
        if (empty.Length > 0)
            lines.Add($"{Shards(empty.Length)} would restart empty because no running silo has a complete copy " +
                $"({ShardNumbers.Text(empty.Select(static plan => plan.Shard))}). All their data would be lost; " +
                "the number of entries is unknown.");
        long unapplied = kept.Sum(static plan => plan.Unapplied);
        if (kept.Length > 0)
            lines.Add(string.Create(CultureInfo.InvariantCulture,
                $"{Shards(kept.Length)} would resume from the best surviving copy, {kept.Sum(static plan => plan.Entries):N0} entries" +
                $"{(unapplied > 0 ? $" and {Amounts.Count(unapplied)} unapplied mutations" : "")} in total (" +
                $"{ShardNumbers.Text(kept.Select(static plan => plan.Shard))}). An unknown number of later writes, acknowledged or " +
                $"not, are lost."));
        return string.Join(Environment.NewLine, lines);
    }

    /// <summary>Says what the disks of stopped silos can still restore. Returns nothing if no silo has a data directory.</summary>
    internal static string DescribeDisks(ClusterStatus status, IReadOnlyCollection<LossReport> lost)
    {
        LossReport[] restorable = [.. lost.Where(static plan => plan.StoppedDisks is { Count: > 0 })];
        if (restorable.Length > 0)
        {
            return $"{Shards(restorable.Length)} ({ShardNumbers.Text(restorable.Select(static plan => plan.Shard))}) can still be " +
                $"restored from the disks of {Endpoints(restorable.SelectMany(static plan => plan.StoppedDisks!))}. " +
                $"Start those silos with their data directories instead, unless the disks are gone.{Environment.NewLine}";
        }

        HashSet<string> running = [.. status.Silos.Select(static silo => SiloNames.Endpoint(silo.Address))];
        string[] stopped = [.. lost.SelectMany(static plan => plan.LostSilos).Where(silo => !running.Contains(SiloNames.Endpoint(silo)))];
        return stopped.Length > 0 && status.Silos.Any(static silo => silo.Disk is not null)
            ? $"The disks of {Endpoints(stopped)} may have better copies. Start those silos first, if you can.{Environment.NewLine}"
            : "";
    }

    /// <summary>Names the unfinished transactions that involve the lost shards. Returns nothing if the cluster cannot run transactions.</summary>
    internal static string DescribeTransactions(IReadOnlyCollection<LossReport> lost)
    {
        TransactionReport[] reports = [.. lost.Select(static plan => plan.Transactions).OfType<TransactionReport>()];
        if (reports.Length == 0)
            return "";
        TransactionReport all = TransactionCensus.Merge(reports);
        StringBuilder text = new("Transactions across shards that have already finished can lose their part on a lost shard, and keep the others.");
        text.AppendLine(all.InDoubt.Count == 0 ? " No unfinished one was found." : " These unfinished ones are affected, and release their locks:");
        foreach (InDoubtTransaction one in all.InDoubt)
        {
            string outcome = one.IsCommitted
                ? "committed; its part on a lost shard is applied only if the surviving copy has it"
                : "no decision is known; unless a surviving copy has one, it is aborted where it is still prepared";
            text.AppendLine(CultureInfo.InvariantCulture, $"  {one.Id} (home {one.Home}, shards {ShardNumbers.Text(one.Shards)}): {outcome}");
        }

        if (all.HasMore || reports.Any(static report => report.Silent.Count > 0))
            text.AppendLine("The list is incomplete, because it is too long or a silo did not respond.");
        return text.ToString();
    }

    private static string Endpoints(IEnumerable<string> silos) =>
        string.Join(", ", silos.Select(SiloNames.Endpoint).Distinct().Order(StringComparer.Ordinal));

    private static string Shards(int count) => count == 1 ? "1 shard" : string.Create(CultureInfo.InvariantCulture, $"{count} shards");

    private static async Task<LossReport[]> ForEachAsync(string title, int[] shards, Func<int, Task<LossReport>> ask, CancellationToken cancellation)
    {
        ConcurrentBag<LossReport> reports = [];
        return await Terminal.ProgressAsync(title, shards.Length, bytes: false, async report =>
        {
            await Parallel.ForEachAsync(shards, new ParallelOptions { MaxDegreeOfParallelism = AtOnceMax, CancellationToken = cancellation }, async (shard, _) =>
            {
                reports.Add(await ask(shard));
                report(reports.Count);
            });
            return reports.OrderBy(static one => one.Shard).ToArray();
        });
    }

    private static void Announce(ClusterStatus status, IEnumerable<LossReport> reports)
    {
        foreach (IGrouping<string, LossReport> alike in reports.Where(static report => report.Obstacle is not null).GroupBy(report => SiloNames.InText(report.Obstacle!, silo => SiloNames.Of(status, silo))))
            Terminal.Note($"the loss of shard {ShardNumbers.Text(alike.Select(static report => report.Shard))} cannot be accepted: {alike.Key}.");
    }

    private static void Refuse(ClusterStatus status, LossReport report)
    {
        if (report.Obstacle is { } problem)
            throw new CommandException(ExitCode.Failed, $"the loss of shard {report.Shard} cannot be accepted: {SiloNames.InText(problem, silo => SiloNames.Of(status, silo))}.");
    }

    private static string Describe(ClusterStatus status, LossReport plan)
    {
        string lost = string.Join(", ", plan.LostSilos.Select(SiloNames.Endpoint));
        string went = lost.Length == 0
            ? $"The record of shard {plan.Shard} is lost, so the location of its last in-sync copies is unknown. "
            : $"The last in-sync copies of shard {plan.Shard} were on {lost}; none of them is available. ";
        return plan.Empty
            ? went + "No running silo has a complete copy, so the shard would restart empty and lose all its data."
            : went + string.Create(
                CultureInfo.InvariantCulture,
                $"The best surviving copy is on {SiloNames.Of(status, plan.Silo)}: {plan.Entries:N0} " +
                    $"entries{(plan.Unapplied > 0 ? $" and {plan.Unapplied:N0} unapplied mutations" : "")}, up to mutation " +
                    $"{plan.Offset:N0} of epoch {plan.Epoch}. An unknown number of later writes, acknowledged or not, are lost (the last " +
                    $"primary had epoch {plan.RecordedEpoch}).");
    }

    /// <summary>Asks the user to type a specific number, which prevents accidental confirmation.</summary>
    internal static bool Confirms(string question, int expected)
    {
        if (Console.IsInputRedirected)
            throw new CommandException(ExitCode.Usage,
                "cannot prompt for confirmation because standard input is not a terminal. Pass --yes to accept the loss.");
        Console.Error.Write(question);
        return Console.ReadLine()?.Trim() == expected.ToString(CultureInfo.InvariantCulture);
    }
}
