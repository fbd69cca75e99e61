using Grid.Client;
using Grid.Histories;
using Grid.Histories.Transactions;

namespace Grid.Tests.Simulation;

/// <summary>The failures that <see cref="TransactionCrash"/> injects. The first five are the numbers of the silos that crash.</summary>
public enum CrashedParty
{
    Home,
    Participant,

    /// <summary>The primary of a shard that the transaction only reads.</summary>
    ReadShard,

    /// <summary>The silo in which the client runs.</summary>
    Client,

    /// <summary>The replicas of the home and the participant.</summary>
    Replicas,

    /// <summary>The home is isolated and replaced, but keeps running.</summary>
    DeposedHome,
    DeposedParticipant,

    /// <summary>All silos lose power during a persisted transaction.</summary>
    AllSilos,

    /// <summary>All processes are killed during a transaction with the default durability.</summary>
    AllProcesses,
}

/// <summary>
/// Runs one transaction on three shards of a quiet cluster, and injects a failure after a given number of its steps. A step is any event that
/// sends or delivers a message, or that extends, commits or persists a log. Random transactions on the same lists follow.
/// </summary>
internal sealed class TransactionCrash(CrashedParty party, int step)
{
    private const int Shards = 3, ClientSilo = 3, ReplicaSilo = 4;
    private const int TimeoutMs = 14_000;

    /// <summary>The transaction, or null if it had no such step.</summary>
    public SimCall? Interrupted { get; private set; }

    public SimPlan Plan(SimPlan plan) => FaultProfile.Reliable(plan) with
    {
        Script = Run,
        Silos = ReplicaSilo + 1,
        Shards = Shards,
        Clients = 1,
        Paths = [ClientPath.GrainCalls, ClientPath.Connections],
        Transactions = 1,
        ThinkMs = 60,
        ChaosMs = 600,
        OddSilo = 0,
        TightClient = 0,
        DiskFails = 0,
        SendingFails = 0,
        FlushMs = party is CrashedParty.AllSilos or CrashedParty.AllProcesses ? 200 : 0,
        KillShare = party == CrashedParty.AllProcesses ? 1 : 0,
        Primary = plan.Primary with
        {
            Replicas = 1,
            MinInSync = 0,
            ReplicaTimeoutMs = 1200,
            HeartbeatMs = 240,
            ClientsMax = 4096,
            SessionsMax = 4096,
            RepliesWaitingMax = 1000,
        },
        Replica = plan.Replica with { ReplicaTimeoutMs = 1200 },
    };

    private static long Progress(World world) =>
        world.Counts.Where(static count => count.Key.StartsWith("Message", StringComparison.Ordinal)).Sum(static count => count.Value)
        + world.Running.SelectMany(static silo => silo.Slots).Sum(static slot => slot.Copy is { } copy ? copy.Log.EndOffset + copy.CommittedSeen + copy.Persisted : 0);

    private static bool IsFinished(World world, SimCall call) => call.Outcome is not null && Simulator.IsSettled(world);

    private static SimCall Begin(World world, SimClient client)
    {
        ListStep[] steps = [world.Lists.NextStep(0, 1, appends: true), world.Lists.NextStep(1, 1, appends: true), world.Lists.NextStep(1, 1, appends: false), world.Lists.NextStep(2, 1, appends: false)];
        return client.Lists.RunBatch(steps, new CallOptions { Timeout = TimeSpan.FromMilliseconds(TimeoutMs) });
    }

    private void Run(World world)
    {
        world.AreClientsStopped = true;
        SimClient client = party == CrashedParty.Client ? new SimClient(world, ClientPath.InProcess, world.Silos[ClientSilo]) : world.Clients[0];
        if (party == CrashedParty.Client)
            world.Clients.Add(client);
        Place(world);

        // The first transaction creates the keyspaces and the client's session.
        SimCall first = Begin(world, client);
        if (!world.RunUntil(world.NowMs + TimeoutMs, () => IsFinished(world, first)) || first.Outcome != HistoryOutcome.Done)
            throw world.Violation($"Without any fault, {first} does not finish.");

        SimCall call = Begin(world, client);
        int steps = 0;
        for (; steps < step && !IsFinished(world, call); steps++)
        {
            long before = Progress(world);
            world.RunUntil(world.NowMs + TimeoutMs, () => Progress(world) != before || IsFinished(world, call), checkEveryUs: 0);
        }

        Interrupted = steps == step ? call : null;
        Fail(world);
        world.AreClientsStopped = false;
    }

    /// <summary>Gives each primary a silo of its own, and puts all replicas on another one.</summary>
    private static void Place(World world)
    {
        world.RunFor(200);
        for (int shard = 0; shard < Shards; shard++)
        {
            // A silo that knows of no other active one becomes the first primary itself.
            Slot slot = world.Silos[shard].Slot(shard);
            world.Silos.ForEach(silo => silo.Leaves = silo != slot.Silo);
            slot.Silo.LearnMembership();
            world.Silos.ForEach(static silo => silo.Leaves = false);
            slot.Activate();
            world.RunUntil(world.NowMs + TimeoutMs, () => slot.Primary is not null);
            slot.Silo.LearnMembership();
            slot.Primary!.Want([world.Silos[ReplicaSilo].Name]);
        }

        world.RunUntil(world.NowMs + TimeoutMs, () => Simulator.IsSettled(world));
    }

    private void Fail(World world)
    {
        world.Note($"failure of {party} after {step} steps");
        switch (party)
        {
            case CrashedParty.AllSilos or CrashedParty.AllProcesses:
                world.Silos.ToList().ForEach(silo => world.Reset(silo, losesPower: party == CrashedParty.AllSilos));
                break;
            case CrashedParty.DeposedHome or CrashedParty.DeposedParticipant:
                SimSilo deposed = world.Silos[party - CrashedParty.DeposedHome];
                world.Cut(deposed, world.Silos[ReplicaSilo]);
                world.DeclareDead(deposed);
                break;
            default:
                world.Crash(world.Silos[(int)party]);
                break;
        }
    }
}
