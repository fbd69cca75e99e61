using System.Globalization;
using Grid.Histories;

namespace Grid.Tests.Simulation.Port;

/// <summary>
/// Two job queues, on shards 0 and 1. A producer stores a job's data and pushes its name in one pipeline. A consumer pops a name and reads
/// the data, or moves the name from the first queue to the second.
/// </summary>
internal sealed class PortJobs(World world, SimRandom random)
{
    private readonly string[] _queues = [world.KeyOf(0, "queue"), world.KeyOf(1, "queue")];
    private readonly Dictionary<string, Job> _jobs = [];

    /// <summary>The queues on which each connection waits without a timeout.</summary>
    private readonly Dictionary<PortConnection, string[]> _blocked = [];

    public bool IsBlockedWithoutTimeout(PortConnection connection) => _blocked.ContainsKey(connection);

    public void Produce(PortConnection connection)
    {
        for (int count = random.Between(1, 2); count > 0; count--)
        {
            Job job = new(world.KeyOf(random.Below(world.Plan.Shards), $"job{_jobs.Count}"));
            _jobs.Add(job.Name, job);
            connection.Send(["SET", job.Name, "data"], reply => job.Stored = connection.OutcomeOf(reply));
            connection.Send(["RPUSH", random.Pick(_queues), job.Name], reply => job.Pushed = connection.OutcomeOf(reply));
        }
    }

    public void Consume(PortConnection connection)
    {
        string queue = random.Pick(_queues);
        double seconds = random.Chance(0.5) ? 0 : random.Between(20, 500) / 1000.0;
        string timeout = seconds.ToString(CultureInfo.InvariantCulture);
        (string[] command, string[] sources) = random.NextFraction() switch
        {
            < 0.15 => (["LPOP", queue], []),
            < 0.3 => (["BLMOVE", _queues[0], _queues[1], "LEFT", "RIGHT", timeout], [_queues[0]]),
            < 0.45 => (["BRPOP", .. _queues, timeout], _queues),
            _ => ((string[])["BLPOP", queue, timeout], (string[])[queue]),
        };
        if (seconds == 0 && sources.Length > 0)
            _blocked.Add(connection, sources);
        connection.Send(command, reply =>
        {
            _blocked.Remove(connection);
            if (connection.OutcomeOf(reply) != HistoryOutcome.Done || reply!.Texts.LastOrDefault() is not { } name)
                return;
            world.Count($"Port{command[0]}");
            if (command[0] != "BLMOVE")
                Process(connection, _jobs[name]);
        });
    }

    /// <param name="ports">Every port of the run, including those of silos that have died.</param>
    public void Check(IReadOnlyList<SimPort> ports)
    {
        ILookup<string, string> remaining = Enumerable.Range(0, _queues.Length).SelectMany(Contents).ToLookup(static name => name);
        foreach (Job job in _jobs.Values)
        {
            int copies = job.Deliveries + remaining[job.Name].Count();
            if (copies > (job.Pushed == HistoryOutcome.Refused ? 0 : 1))
                throw world.Violation($"Invariant P3: {job.Name} was delivered or is queued {copies} times, and its push was {job.Pushed}.");
            if (copies == 0 && IsLost(job, ports))
                throw world.Violation($"Invariant P3: {job.Name} was pushed, but no client has received it and no queue has it.");
            if (job is { Stored: HistoryOutcome.Done, WasDataMissing: true })
                throw world.Violation($"Invariant P2: the push of {job.Name} has overtaken the write of its data.");
        }

        foreach ((PortConnection connection, string[] sources) in _blocked)
        {
            if (sources.FirstOrDefault(queue => Contents(Array.IndexOf(_queues, queue)).Length > 0) is { } ready)
                throw world.Violation($"Invariant P4: a client of {connection.Port.Silo.Name} stays blocked although {ready} has a job.");
        }
    }

    private static void Process(PortConnection connection, Job job)
    {
        job.Deliveries++;
        if (connection.IsOpen)
            connection.Send(["GET", job.Name], data => job.WasDataMissing |= data is { Text: null });
    }

    private string[] Contents(int shard) => world.Oracles[shard].CommittedModel.ValueOf(SimPort.Keyspace, _queues[shard])?.Split(' ') ?? [];

    /// <summary>Returns whether a missing job has no excuse. Its port may have died after the pop, or warned of the loss.</summary>
    private bool IsLost(Job job, IReadOnlyList<SimPort> ports)
    {
        // A job only moves from the first queue to the second, so its last removal is from the second if it was ever there.
        foreach (int shard in (int[])[1, 0])
        {
            if (world.Oracles[shard].CommittedModel.Removers.TryGetValue(job.Name, out ulong? remover))
                return !ports.Any(port => (remover ?? port.ClientId) == port.ClientId && (!port.Silo.Up || port.HasReportedLoss));
        }

        return job.Pushed == HistoryOutcome.Done;
    }

    private sealed record Job(string Name)
    {
        public HistoryOutcome Stored { get; set; } = HistoryOutcome.Unknown;

        public HistoryOutcome Pushed { get; set; } = HistoryOutcome.Unknown;

        public int Deliveries { get; set; }

        public bool WasDataMissing { get; set; }
    }
}
