using Grid.Formats.Vcs;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;

namespace Grid.Tests.Simulation;

/// <summary>Runs one seed: a chaos phase, then a calm phase, after which the cluster must be healthy.</summary>
internal static class Simulator
{
    private const int QuietMsMax = 30_000;

    /// <summary>How long faults still have effects, such as restarts and silos that discover late that they were declared dead.</summary>
    private const int AftermathMs = 4000;

    /// <summary>The statistics of a run.</summary>
    /// <param name="Steps">The number of events processed.</param>
    /// <param name="VirtualMs">The elapsed virtual time.</param>
    /// <param name="Lost">The number of shards that were left without a copy.</param>
    /// <param name="Counts">The number of occurrences of each kind of event.</param>
    /// <param name="Fingerprint">A hash of the run. Runs with equal fingerprints took the same course.</param>
    public sealed record Outcome(long Steps, long VirtualMs, int Lost, IReadOnlyDictionary<string, int> Counts, ulong Fingerprint);

    /// <summary>Runs a seed without a transcript, at most up to a virtual time.</summary>
    /// <exception cref="SimulationException">An invariant did not hold until then.</exception>
    public static void RunUntil(long untilMs, ulong seed, Func<SimPlan, SimPlan> change, PagePool pages)
    {
        try
        {
            RunOnce(seed, plan => change(plan) with { EndMs = untilMs }, pages, records: false);
        }
        catch (OperationCanceledException) when (untilMs < long.MaxValue)
        {
            // The run has reached its end.
        }
    }

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public static Outcome Run(ulong seed, Func<SimPlan, SimPlan>? change = null, PagePool? pages = null)
    {
        pages ??= new PagePool();
        try
        {
            return RunOnce(seed, change, pages, records: false);
        }
        catch (SimulationException)
        {
            // Rerun with a transcript.
            return RunOnce(seed, change, pages, records: true);
        }
    }

    private static Outcome RunOnce(ulong seed, Func<SimPlan, SimPlan>? change, PagePool pages, bool records)
    {
        SimRandom random = new(seed);
        World? world = null;
        try
        {
            SimPlan plan = SimPlan.Draw(random);
            world = new World(seed, change?.Invoke(plan) ?? plan, random, pages, records);
            return Play(world);
        }
        finally
        {
            foreach (SimSilo silo in world?.Running.ToArray() ?? [])
                silo.Stop();
        }
    }

    private static Outcome Play(World world)
    {
        world.Plan.Script?.Invoke(world);
        new Nemesis(world).Begin();
        world.RunFor(world.Plan.ChaosMs);
        QuietPeriod(world);
        world.RunFor(AftermathMs);
        int[] fullSyncs = [.. world.Oracles.Select(oracle => oracle.FullSyncs)];
        long quietSince = world.NowMs;
        Expect(world, "12: not every shard is writable again", () => Alive(world).All(shard => world.Clients.Any(client => client.LastSuccessMs(shard) > quietSince)));
        world.AreClientsStopped = true;
        Expect(world, "12: not all calls end", () => world.Clients.TrueForAll(static client => client.IsIdle));
        if (world.Workload is { } workload && Alive(world).Count() == world.Plan.Shards)
            Expect(world, $"12: not all calls of {workload.GetType().Name} end", () => workload.IsIdle);
        Expect(world, "12: not all links come online and level", () => Alive(world).All(shard => Unsettled(world, shard) is null));
        bool hasAllShards = Alive(world).Count() == world.Plan.Shards;
        if (world.Plan.Transactions > 0 && hasAllShards)
            CheckTransactions(world);

        // Replies from an abandoned lineage need not hold in the next one. Transactions spread a loss to other shards.
        bool hasTornTransactions = world.Plan.Transactions > 0 && (!hasAllShards || world.Oracles.Any(static oracle => oracle.HasHoles));
        for (int shard = 0; shard < world.Plan.Shards; shard++)
        {
            if (world.Oracles[shard].HasHoles || hasTornTransactions)
                continue;
            world.Histories[shard].Check();
            List<KeyWrite> committed = world.Oracles[shard].CommittedWrites();
            foreach (SimClient client in world.Clients)
                client.Check(shard, committed);
        }

        foreach (int shard in Alive(world))
        {
            world.Oracles[shard].CheckEqualCopies();
            int syncs = world.Oracles[shard].FullSyncs - fullSyncs[shard];
            if (syncs > 4 * world.Plan.Silos)
                throw world.Violation($"Shard {shard}: {syncs} full syncs after the faults had stopped.");
        }

        CheckRest(world);
        if (hasAllShards)
            world.Workload?.Check();
        return new Outcome(
            world.Steps,
            world.NowMs,
            world.Plan.Shards - Alive(world).Count(),
            world.Counts,
            world.Random.Next());
    }

    /// <summary>Returns whether every shard is healthy and has no unfinished transaction.</summary>
    public static bool IsSettled(World world) => Enumerable.Range(0, world.Plan.Shards)
        .All(shard => Unsettled(world, shard) is null && !world.Oracles[shard].CommittedModel.Transactions.Unfinished.Any());

    /// <summary>Gives every shard its copies without faults or calls, so that a workload starts on a healthy cluster.</summary>
    public static void CreateShards(World world)
    {
        world.Chaos = false;
        world.AreClientsStopped = true;
        world.RunFor(200);
        for (int shard = 0; shard < world.Plan.Shards; shard++)
            world.Place(shard);
        Expect(world, "12: not all shards get their copies", () => IsSettled(world));
        world.AreClientsStopped = false;
        world.Chaos = true;
    }

    private static void CheckTransactions(World world)
    {
        Expect(world, "T8: not all transactions finish", () => IsSettled(world));
        foreach (Oracle oracle in world.Oracles)
            oracle.CheckOutcomes();
        if (!world.Oracles.Any(static oracle => oracle.Losses > 0))
            world.Lists.Check();
    }

    /// <summary>Returns the shards that must be healthy at the end: those that still have a copy or that an operator recovers.</summary>
    private static IEnumerable<int> Alive(World world) => Enumerable.Range(0, world.Plan.Shards).Where(shard => world.Plan.LossMs > 0 || world.Plan.FlushMs > 0 || !Nemesis.IsLost(world, shard));

    private static void QuietPeriod(World world)
    {
        world.Chaos = false;
        world.Heal();
        world.Note($"calm");
        foreach (SimSilo silo in world.Silos)
        {
            silo.SlowFactor = 1;
            silo.DelayMs = 0;
            silo.PacketLoss = 0;
            silo.Demoted = null;
        }
    }

    private static void Expect(World world, string broken, Func<bool> holds)
    {
        if (world.RunUntil(world.NowMs + QuietMsMax, holds))
            return;
        string state = string.Join("; ", Alive(world).Select(shard => $"shard {shard}: {Unsettled(world, shard) ?? "settled"}"));
        throw world.Violation($"Invariant {broken} within {QuietMsMax} ms of calm ({state})");
    }

    /// <summary>Checks that a settled cluster stays idle.</summary>
    private static void CheckRest(World world)
    {
        int before = world.Oracles.Sum(oracle => oracle.LinksEnded + oracle.FullSyncs);
        world.RunFor(2500);
        if (world.Oracles.Sum(oracle => oracle.LinksEnded + oracle.FullSyncs) != before)
            throw world.Violation("Links end or full syncs begin although nothing is wrong.");
        // An entry may be expiring right now, and its delete needs time to replicate.
        world.RunUntil(world.NowMs + 1000, () => Alive(world).All(shard => Unsettled(world, shard) is null));
        foreach (int shard in Alive(world))
        {
            if (Unsettled(world, shard) is { } unsettled)
                throw world.Violation($"Shard {shard} does not stay settled: {unsettled}.");
        }
    }

    /// <summary>Returns the reason that a shard has not settled, or null if it is healthy.</summary>
    private static string? Unsettled(World world, int shard)
    {
        ShardRecord record = world.Store.Current(shard);
        SimPrimary? primary = world.Running.Select(silo => silo.Slot(shard).Primary).FirstOrDefault(primary => primary is { Core.IsDown: false } && primary.Core.Epoch == record.Epoch);
        if (primary is null)
            return $"no primary for {record}";
        int alive = world.Silos.Count(silo => silo.Up && !silo.DeclaredDead);
        int wanted = Math.Min(world.Plan.Primary.Replicas + 1, alive);
        if (record.InSync.Length != wanted || primary.Core.ProposedRecord is not null || alive != world.Plan.Silos)
            return $"{wanted} in-sync copies are wanted, {alive} silos alive, {record}, proposed {primary.Core.ProposedRecord}, links {string.Join(", ", primary.Core.Links.Select(link => $"{link.Silo} {link.Phase}"))}";
        if (primary.Core.Wanted?.FirstOrDefault(silo => world.Find(silo) is { Up: true, DeclaredDead: false } && !record.InSync.Any(member => member.Silo == silo)) is { } missing)
            return $"{missing} is wanted, and not in {record}";
        if (primary.Core.Committed != primary.Core.LogEnd)
            return $"{primary.Core.Committed} of {primary.Core.LogEnd} committed";
        foreach (CopyName member in record.Members)
        {
            PrimaryLink? link = primary.Core.Links.FirstOrDefault(link => link.Copy == member);
            if (link is not { Phase: LinkPhase.Online })
                return $"the link to {member} is {link?.Phase}";
            Slot? slot = world.Find(member.Silo)?.Slot(shard);
            if (WrongAgreement(primary, link, slot?.Replica) is { } wrong)
                return wrong;
            ShardCopy? copy = slot?.Copy;
            if (copy?.Applied != primary.Core.LogEnd)
                return $"{member} has applied {copy?.Applied} of {primary.Core.LogEnd}";
        }

        if (!primary.Core.HoldsLease(primary.Now))
            return "the primary holds no lease";
        return primary.Core.Links.Count() == record.Members.Count()
            ? null
            : $"a surplus replica is still linked: in sync {string.Join(", ", record.InSync)}, wanted {string.Join(", ", primary.Core.Wanted ?? [])}, links {string.Join(", ", primary.Core.Links.Select(link => $"{link.Silo} {link.Phase}"))}";
    }

    /// <summary>Checks that commands are compressed if and only if both sides currently enable compression.</summary>
    private static string? WrongAgreement(SimPrimary primary, PrimaryLink link, SimReplica? replica)
    {
        if (replica is null || replica.AttachedFaulted)
            return null;
        bool wanted = primary.Options.Compress && replica.Options.Capabilities.HasFlag(ReplicaCapabilities.Lz4);
        VcsCodec codec = primary.Options.Codec == VcsCodec.Zstd && replica.Options.Capabilities.HasFlag(ReplicaCapabilities.Zstd) ? VcsCodec.Zstd : VcsCodec.Lz4;
        if (wanted && link.Packer is { } packer && packer.Codec != codec)
            return $"the link to {link.Silo} is packed by {packer.Codec} and ought to be by {codec}";
        return link.Packer is not null == wanted ? null : $"the link to {link.Silo} is {(wanted ? "plain and ought to be packed" : "packed and ought to be plain")}";
    }
}
