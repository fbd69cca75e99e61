using Grid.Replication.Consensus;
using Grid.Replication.Recovery;

namespace Grid.Tests.Simulation;

/// <summary>
/// Runs the product's <see cref="CacheRecovery"/> on each process of a cache, once a second. The metadata store, the membership and DNS
/// are models.
/// </summary>
/// <param name="random">The source of randomness.</param>
/// <param name="isDeclared">Whether the cache may recover without proof.</param>
internal sealed class RecoveryCluster(SimRandom random, bool isDeclared)
{
    /// <summary>The longest time for which a process gets an outdated answer from DNS.</summary>
    private const int MaxDnsLagSeconds = 5;

    /// <summary>The time after which a quorum drops an unreachable member, and fails its shards over.</summary>
    private const int DeathSeconds = 8;

    private readonly List<string[]> _dns = [];
    private int _addresses;

    public List<Process> Processes { get; } = [];

    /// <summary>The addresses that DNS lists.</summary>
    public List<string> Listed { get; } = [];

    /// <summary>The addresses of running machines, each with its side of a partition. Side 0 reaches all others.</summary>
    public Dictionary<string, int> Sides { get; } = [];

    /// <summary>Whether a partition refuses connections instead of dropping packets.</summary>
    public bool Rejects { get; set; }

    /// <summary>The side that can't reach DNS, if any.</summary>
    public int? SideWithoutDns { get; set; }

    public int Second { get; private set; }

    /// <summary>Starts a process at a new, listed address.</summary>
    public Process Add(int side = 0)
    {
        string address = $"{random.Below(100):00}-{_addresses++}";
        Sides[address] = side;
        Listed.Add(address);
        return Start(address);
    }

    public Process Start(string address)
    {
        Process process = new(new Voter(random.NextGuid(), address)) { DnsLag = random.Between(0, MaxDnsLagSeconds) };
        Processes.Add(process);
        return process;
    }

    public void Bootstrap()
    {
        Process first = Add();
        first.Store = new Store(VoterSet.First(random.NextGuid(), first.Voter), [first]);
    }

    public bool Serves(Process process) => process.Store is { } store && HasQuorum(process, store) && !process.Recovery.IsOutnumbered;

    public void Tick()
    {
        Second++;
        _dns.Add([.. Listed]);
        foreach (Process process in Processes.OrderBy(_ => random.Next()).ToArray())
        {
            Follow(process);
            if (process.Store is { } store && Processes.Contains(process))
                Run(process, store);
        }
    }

    private bool Reaches(Process from, string to) =>
        Sides.TryGetValue(to, out int side) && (side == 0 || Sides[from.Address] is 0 || Sides[from.Address] == side);

    private IEnumerable<Process> Peers(Process process) => Processes.Where(other => Reaches(process, other.Address));

    private bool HasQuorum(Process process, Store store) =>
        Peers(process).Count(other => store.Set.Voters.Contains(other.Voter) && other.Store?.Set.Number <= store.Set.Number) >= store.Set.Majority;

    /// <summary>Adopts the newest set with a quorum. A member that isn't in its table exits, and is restarted.</summary>
    private void Follow(Process process)
    {
        Process? source = Peers(process).Where(other => other.Store is { } store && HasQuorum(process, store)).MaxBy(static other => other.Store!.Set.Number);
        if (source?.Store is not { } newest || newest.Set.Number < process.Store?.Set.Number)
            return;
        if (process.Store is null && Serves(source))
        {
            newest.Members.RemoveAll(member => member.Address == process.Address);
            newest.Members.Add(process);
            process.Epoch = source.Epoch;
        }

        if (newest.Members.Contains(process))
        {
            process.Store = newest;
            process.Members = [.. newest.Members.Select(static member => member.Address)];
        }
        else if (process.Store is not null)
        {
            Processes.Remove(process);
            Start(process.Address);
        }
    }

    private void Run(Process process, Store store)
    {
        RecoverySurvey survey = Survey(process, store);
        RenewalBasis basis = process.Recovery.Observe(survey, Second * 1000L);
        process.Epoch = CacheRecovery.Raise(process.Recovery.DueRaise, process.Epoch, process.Epoch, clockEpoch: 1, store.Set.Renewals);
        if (basis != RenewalBasis.None)
        {
            Process[] members = [.. Peers(process).Where(static other => other.Store is not null)];
            Store renewed = new(survey.NewestSet.Renewed(process.Voter), [.. members]);
            Array.ForEach(members, member => member.Store = renewed);
        }
        else if (HasQuorum(process, store) && process == store.Members.Find(member => Peers(process).Contains(member)))
        {
            Supervise(process, store);
        }
    }

    /// <summary>Drops the members that have been unreachable for long, and chooses voters among the others.</summary>
    private void Supervise(Process leader, Store store)
    {
        Process[] present = [.. store.Members.Intersect(Peers(leader))];
        store.IncompleteSeconds = present.Length == store.Members.Count ? 0 : store.IncompleteSeconds + 1;
        if (store.IncompleteSeconds is > 0 and < DeathSeconds || !Array.TrueForAll(present, member => member.Store == store))
            return;
        if (store.Members.RemoveAll(member => !present.Contains(member)) > 0 && Serves(leader))
            Array.ForEach(present, static member => member.Epoch++);
        if (VoterPlan.Next(store.Set, [.. present.Select(static member => member.Voter)], [], wanted: 3) is not { } voters)
            return;
        Store next = new(store.Set.Next(voters), [.. store.Members]) { Lineage = store.Lineage };
        Array.ForEach(present, member => member.Store = next);
    }

    private RecoverySurvey Survey(Process process, Store store)
    {
        bool hasDns = SideWithoutDns != Sides[process.Address];
        if (isDeclared && hasDns)
            process.Listed = _dns[Math.Max(0, _dns.Count - 1 - process.DnsLag)];
        string[] asked = [.. process.Members.Union(process.Listed).Union(store.Set.Voters.Select(static voter => voter.Address))];
        Dictionary<string, SurveyedSilo> responses = Peers(process)
            .Where(other => other == process || asked.Contains(other.Address))
            .ToDictionary(static other => other.Address, Describe);
        string[] missing = [.. asked.Except(responses.Keys)];
        string[] refusing = [.. missing.Where(address => Reaches(process, address) || (Rejects && Sides.ContainsKey(address)))];
        return new RecoverySurvey
        {
            Set = store.Set,
            Responses = responses,
            Refusing = refusing,
            Silent = [.. missing.Except(refusing)],
            Members = process.Members,
            Dead = [.. store.Set.Voters.Select(static voter => voter.Address).Except(process.Members)],
            Listed = process.Listed,
            HasLookupFailed = isDeclared && !hasDns,
        };
    }

    /// <summary>A new process agrees while it waits for a quorum.</summary>
    private SurveyedSilo Describe(Process process)
    {
        VoterSet? set = process.Store?.Set;
        long agreed = set is null && !Peers(process).Any(Serves) ? RecoveryState.AnySet : process.Recovery.AgreedSet;
        long votesIn = set?.Find(process.Voter.Id) is null ? 0 : set.Number;
        return new SurveyedSilo(process.Voter.Id, set, votesIn, IsLeaving: false, new RecoveryState(agreed, KnowsCluster: set is not null));
    }

    /// <summary>A voter set with its membership table.</summary>
    internal sealed class Store(VoterSet set, List<Process> members)
    {
        public VoterSet Set => set;

        public List<Process> Members => members;

        /// <summary>The same for all sets between two renewals.</summary>
        public long Lineage { get; init; } = set.Number;

        public int IncompleteSeconds { get; set; }
    }

    internal sealed class Process(Voter voter)
    {
        public Voter Voter => voter;

        public string Address => voter.Address;

        public CacheRecovery Recovery { get; } = new(voter.Address);

        /// <summary>The store that it has joined, or null.</summary>
        public Store? Store { get; set; }

        /// <summary>The members as it last read them.</summary>
        public string[] Members { get; set; } = [];

        public string[] Listed { get; set; } = [];

        public int DnsLag { get; init; }

        /// <summary>The epoch in which its copies would serve.</summary>
        public long Epoch { get; set; }
    }
}
