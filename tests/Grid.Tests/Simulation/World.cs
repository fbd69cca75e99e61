using System.Diagnostics;
using System.Globalization;
using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using Grid.Client.Routing;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;
using Grid.Tests.Simulation.Stores;

namespace Grid.Tests.Simulation;

/// <summary>
/// A single-threaded cluster on virtual time: silos with their copies, primaries and replicas, the calls and streams between them, the
/// shard record store, clients and a nemesis. The same seed gives the same run.
/// </summary>
internal sealed partial class World
{
    public const long UnixEpochMs = 1_700_000_000_000;

    private const long StepsMax = 1_500_000;

    private readonly PriorityQueue<Event, (long AtUs, long Order)> _events = new();
    private readonly SortedSet<int> _touched = [];
    private readonly Queue<string> _transcript = new();
    private readonly SimDisk[] _disks;
    private readonly string[] _tags;
    private readonly string?[,] _keys;
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private SimulationException? _violation;
    private long _order;

    public World(ulong seed, SimPlan plan, SimRandom random, PagePool pages, bool records = false)
    {
        Seed = seed;
        Plan = plan;
        Random = random;
        Faults = RandomOf("faults");
        Pages = pages;
        Records = records;
        Store = new RecordStore(this);
        Suspensions = new SuspensionRecord(this);
        Oracles = [.. Enumerable.Range(0, plan.Shards).Select(shard => new Oracle(this, shard))];
        Histories = [.. Enumerable.Range(0, plan.Shards).Select(shard => new ClientHistory(this, shard))];
        Lists = new ListHistory(this);
        Database = plan.Store is { } mode ? new SimDatabase(this, mode) : null;
        Directory = new SimSilo?[plan.Shards];
        _disks = [.. Enumerable.Range(0, plan.Silos).Select(static _ => new SimDisk())];
        _tags = [.. Enumerable.Range(0, plan.Shards).Select(TagOf)];
        _keys = new string?[plan.Shards, plan.Keys];
        for (int i = 0; i < plan.Silos; i++)
            Join(i);
        for (int i = 0; i < plan.Clients; i++)
        {
            ClientPath path = Faults.Pick(plan.Paths);
            SimSilo? home = path == ClientPath.InProcess ? Faults.Pick(Silos)
                : plan.Primary.LeasedCaches is not null && path != ClientPath.Fronts ? SimSilo.ForClient(this, i + 1)
                : null;
            Clients.Add(new SimClient(this, path, home));
        }
    }

    public ulong Seed { get; }

    /// <summary>Whether the run keeps a transcript.</summary>
    public bool Records { get; }

    public SimPlan Plan { get; }

    /// <summary>Draws delays and the faults of single messages.</summary>
    public SimRandom Random { get; }

    /// <summary>Draws the faults of silos and networks.</summary>
    public SimRandom Faults { get; }

    /// <summary>
    /// Returns an independent sequence for one actor. A change that adds or removes messages then leaves the faults, settings and calls of
    /// a seed much the same, so the seed tends to detect the same mutants.
    /// </summary>
    public SimRandom RandomOf(string actor) => new(XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(actor), (long)Seed));

    /// <summary>The page pool, which consecutive runs on one thread share.</summary>
    public PagePool Pages { get; }

    /// <summary>The product's control plane, or null if the run models it. Set it before the first silo joins.</summary>
    public IControlPlane? ControlPlane { get; set; }

    /// <summary>The activity to which the current step belongs. The events that the step schedules inherit it.</summary>
    public string Cause { get; set; } = "";

    public RecordStore Store { get; }

    public SuspensionRecord Suspensions { get; }

    public IReadOnlyList<Oracle> Oracles { get; }

    /// <summary>The client history of each shard.</summary>
    public IReadOnlyList<ClientHistory> Histories { get; }

    public ListHistory Lists { get; }

    /// <summary>The workload that the plan's script has added, if any.</summary>
    public IWorkload? Workload { get; set; }

    /// <summary>The backing store, or null if the run has none.</summary>
    public SimDatabase? Database { get; }

    /// <summary>Returns a silo's disk, which outlives its process.</summary>
    public SimDisk DiskOf(int silo) => _disks[silo];

    /// <summary>Whether a disk has dropped data that it had accepted, which voids the promise for killed processes.</summary>
    public bool HasFailedFlush { get; set; }

    /// <summary>Returns the disk of the silo that held a copy.</summary>
    public SimDisk DiskOf(CopyName copy) => _disks[int.Parse(copy.Silo.AsSpan(1, copy.Silo.IndexOf('#') - 1), CultureInfo.InvariantCulture)];

    /// <summary>The largest wall clock error of any silo so far.</summary>
    public int ClockErrorMs { get; set; }

    /// <summary>All clients, including those that have ended with their silos.</summary>
    public List<SimClient> Clients { get; } = [];

    /// <summary>The leased caches of all clients and Redis ports.</summary>
    public List<SimHolder> Holders { get; } = [];

    /// <summary>Whether the clients start no more calls.</summary>
    public bool AreClientsStopped { get; set; }

    public long NowUs { get; private set; }

    public long NowMs => NowUs / 1000;

    public long Steps { get; private set; }

    /// <summary>The number of occurrences of each kind of event, which shows the run's coverage.</summary>
    public Dictionary<string, int> Counts { get; } = new(StringComparer.Ordinal);

    public void Count(string what, long times = 1)
    {
        if (times > 0)
            CollectionsMarshal.GetValueRefOrAddDefault(Counts, what, out _) += (int)times;
    }

    /// <summary>Whether random faults are enabled.</summary>
    public bool Chaos { get; set; } = true;

    /// <summary>Draws whether a fault with the given probability happens. None does in the calm phase.</summary>
    public bool Happens(double probability) => Chaos && Random.Chance(probability);

    /// <summary>Returns a key whose hash tag places it on the given shard.</summary>
    public string KeyOf(int shard, string name) => name + _tags[shard];

    /// <summary>Returns one of the keys of a shard that all clients share.</summary>
    public string KeyOf(int shard, int number) => _keys[shard, number] ??= KeyOf(shard, $"k{number}");

    public Instant Now(SimSilo? silo) => new(silo?.MonotonicMs(NowMs) ?? NowMs, UnixEpochMs + NowMs + (silo?.ClockSkewMs ?? 0));

    /// <summary>
    /// Schedules an action. If a silo is given, the action is dropped when that silo is dead and postponed while it is frozen.
    /// </summary>
    public void After(long delayUs, SimSilo? silo, Action action)
    {
        if (Environment.CurrentManagedThreadId == _thread)
            _events.Enqueue(new Event(silo, action, Cause), (NowUs + Math.Max(delayUs, 0), _order++));
        else
            _violation ??= new SimulationException($"Code runs on another thread, so seed {Seed} is not reproducible:\n{Environment.StackTrace}", NowMs);
    }

    public void Touch(int shard) => _touched.Add(shard);

    public void RunFor(long ms) => RunUntil(NowMs + ms, () => false);

    /// <summary>Whether a step is suspended in <see cref="RunInsideStep"/>.</summary>
    public bool IsInsideStep { get; private set; }

    /// <summary>Suspends the current step and runs the other events, as if the step had a thread of its own.</summary>
    public void RunInsideStep(long untilMs)
    {
        IsInsideStep = true;
        RunUntil(untilMs, () => false);
        IsInsideStep = false;
    }

    /// <summary>Runs until a condition holds. Returns false on timeout.</summary>
    public bool RunUntil(long untilMs, Func<bool> done, long checkEveryUs = 20_000)
    {
        long nextCheck = NowUs;
        while (_events.TryPeek(out Event next, out (long AtUs, long Order) when) && when.AtUs <= untilMs * 1000)
        {
            _events.Dequeue();
            NowUs = Math.Max(NowUs, when.AtUs);
            if (next.Silo is { } silo)
            {
                if (!silo.Up)
                    continue;
                if (silo.FrozenUntilUs > NowUs)
                {
                    _events.Enqueue(next, (silo.FrozenUntilUs, when.Order));
                    continue;
                }
            }

            Step(next);
            if (NowUs >= nextCheck)
            {
                if (done())
                    return true;
                nextCheck = NowUs + checkEveryUs;
            }
        }

        NowUs = Math.Max(NowUs, untilMs * 1000);
        return done();
    }

    public void Note([InterpolatedStringHandlerArgument("")] ref NoteText what)
    {
        if (!Records)
            return;
        _transcript.Enqueue($"{NowUs / 1000.0,10:F3}  {what.Take()}");
        if (_transcript.Count > 400)
            _transcript.Dequeue();
    }

    /// <summary>Creates the exception for a violation. The step fails with the first one, even if the code under test catches it.</summary>
    public SimulationException Violation(string what) => _violation ??= new(
        $"{what}\nat {NowUs / 1000.0:F3} ms, step {Steps}, on purpose {Plan.Broken}; replay: GRID_SEED={Seed} {(Plan.FaultProfile == "" ? "" : $"GRID_WEATHER={Plan.FaultProfile} ")}dotnet test tests/Grid.Tests -c Release --filter FullyQualifiedName~Under_any_fault"
        + (Records ? "\n" + string.Join('\n', _transcript) : ""),
        NowMs);

    /// <summary>Fails the step when it ends. Use this in callbacks, through whose callers no exception may pass.</summary>
    public void Fail(string what) => Violation(what);

    private void Step(in Event next)
    {
        if (NowMs > Plan.EndMs && !IsInsideStep)
            throw new OperationCanceledException();
        if (++Steps > StepsMax && ControlPlane is null)
            throw Violation($"Invariant 12: the run does not come to rest within {StepsMax} steps");
        try
        {
            Cause = next.Cause;
            long began = ControlPlane is null ? 0 : Stopwatch.GetTimestamp();
            next.Action();
            ControlPlane?.OnStep(Cause, Stopwatch.GetElapsedTime(began));
            foreach (int shard in _touched)
                Oracles[shard].Check();
        }
        catch (Exception e) when (e is not SimulationException)
        {
            throw Violation($"{e.GetType().Name} out of a state machine: {e.Message}\n{e.StackTrace}");
        }

        _touched.Clear();
        if (_violation is not null)
            throw _violation;
    }

    private string TagOf(int shard) => Enumerable.Range(0, int.MaxValue)
        .Select(static number => $"{{{number}}}")
        .First(tag => ShardHash.Shard(Encoding.UTF8.GetBytes(tag), Plan.Shards) == shard);

    private readonly record struct Event(SimSilo? Silo, Action Action, string Cause);
}
