using System.CommandLine;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Grid.Silo.Operators;

namespace Grid.Server.Commands.Digests;

/// <summary><c>grid drop</c>: drops replicas, which are then rebuilt by a full sync.</summary>
internal static class DropCommand
{
    public static Command Create()
    {
        Argument<string> shard = new("SHARD") { Description = "The shard number, or all." };
        Argument<string[]> silos = new("SILO")
        {
            Description = "The names or addresses of the silos that hold the replicas. Replicas of one shard are dropped together and form a cohort.",
            Arity = ArgumentArity.OneOrMore,
        };
        Option<bool> force = new("--force") { Description = Refusal.ForceDescription };
        ConnectOptions connect = new();
        Command drop = new("drop",
            "Drop a shard's replicas so that a full sync rebuilds them. Use this to repair a replica or to observe a full sync.")
        { shard, silos, force };
        connect.AddTo(drop);
        drop.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
            (int Shard, string Silo)[] replicas = [.. parsed.GetValue(silos)!
                .Select(silo => SiloNames.Find(status, silo))
                .Distinct()
                .SelectMany(address => Shards(status, parsed.GetValue(shard)!, address).Select(number => (number, address)))];
            if (!parsed.GetValue(force))
                Refusal.ThrowIf(Preflight.CheckMetadata(status));
            int failed = 0;
            foreach (IGrouping<int, (int Shard, string Silo)> cohort in replicas.GroupBy(static replica => replica.Shard))
            {
                string?[] problems = await Task.WhenAll(cohort.Select(replica => cluster.Operator.DropReplicaAsync(replica.Shard, replica.Silo)));
                foreach (string problem in problems.OfType<string>())
                {
                    Terminal.Note($"{problem}.");
                    failed++;
                }
            }

            await Console.Out.WriteLineAsync(
                $"{replicas.Length - failed} of {replicas.Length} replicas dropped; follow the full syncs with 'grid status --watch'.",
                CancellationToken.None);
            return failed == 0 ? ExitCode.Done : ExitCode.Failed;
        });
        return drop;
    }

    private static int[] Shards(ClusterStatus status, string shard, string address)
    {
        if (shard.Equals("all", StringComparison.OrdinalIgnoreCase))
            return [.. status.Shards.Where(known => known.Copies.Any(copy => copy.Silo == address && !copy.IsPrimary)).Select(known => known.Shard)];
        return int.TryParse(shard, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number < status.Shards.Count
            ? [number]
            : throw new CommandException(ExitCode.Usage, $"'{shard}' is not a shard; expected 0 to {status.Shards.Count - 1}, or all.");
    }
}
