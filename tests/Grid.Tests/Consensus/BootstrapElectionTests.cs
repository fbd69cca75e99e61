using System.Net;
using System.Net.Sockets;
using Grid.Consensus;
using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Simulates silos that start behind one DNS name, with stale and partial answers, lost handshakes and pauses.</summary>
public sealed class BootstrapElectionTests
{
    private const int Seeds = 300;

    public enum Answers
    {
        /// <summary>Each answer is the complete list of up to 30 s ago.</summary>
        Stale,

        /// <summary>Each answer also omits half of the addresses at random.</summary>
        Partial,

        /// <summary>A silo only ever sees itself and one common silo, which is not listed in its own answers.</summary>
        CommonSiloOnly,
    }

    [Theory]
    [InlineData(Answers.Stale)]
    [InlineData(Answers.Partial)]
    [InlineData(Answers.CommonSiloOnly)]
    public void Exactly_one_silo_bootstraps(Answers answers) =>
        Assert.All(Enumerable.Range(0, Seeds), seed => Assert.Equal(1, new World(seed, answers, static state => state).Run()));

    [Fact]
    public void The_simulation_finds_two_clusters_if_candidates_do_not_announce_themselves() => Assert.Contains(
        Enumerable.Range(0, Seeds),
        static seed => new World(seed, Answers.Stale, static state => state with { IsCandidate = false }).Run() > 1);

    [Fact]
    public void The_simulation_finds_two_clusters_if_contacts_are_not_passed_on() => Assert.Contains(
        Enumerable.Range(0, Seeds),
        static seed => new World(seed, Answers.CommonSiloOnly, static state => state with { Contacts = [] }).Run() > 1);

    [Fact]
    public void A_silent_address_blocks_the_bootstrap_while_it_is_listed()
    {
        BootstrapElection election = new("a", expectedSilos: 1);
        Assert.False(Round(0, "a", "b"));
        Assert.False(Round(1_000_000, "a", "b"));
        Assert.False(Round(1_000_001, "a"));
        Assert.True(Round(1_000_001 + BootstrapElection.SettleMs, "a"));

        bool Round(long nowMs, params string[] listed)
        {
            election.BeginRound(listed, nowMs);
            return election.EndRound(new Dictionary<string, ElectionState>(), []);
        }
    }

    [Fact]
    public void A_round_whose_lookup_has_failed_is_never_won()
    {
        BootstrapElection election = new("a", expectedSilos: 1);
        Dictionary<string, ElectionState> responses = [];
        election.BeginRound(["a"], 0);
        Assert.False(election.EndRound(responses, []));
        election.BeginRound([], 1_000_000);
        Assert.False(election.EndRound(responses, [], hasLookupFailed: true));
        election.BeginRound(["a"], 1_000_001);
        Assert.True(election.EndRound(responses, []));
    }

    [Fact]
    public async Task Nodes_behind_one_name_form_one_cluster_although_a_stale_address_belongs_to_another()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "This test needs several loopback addresses.");
        IPAddress[] addresses = [IPAddress.Parse("127.0.98.1"), IPAddress.Parse("127.0.98.2"), IPAddress.Parse("127.0.98.3")];
        await using ListeningNode foreign = new(new IPEndPoint(addresses[0], 0));
        int port = foreign.Endpoint.Port;
        await using ListeningNode first = new(new IPEndPoint(addresses[1], port)) { Resolve = _ => Task.FromResult(addresses) };
        await using ListeningNode second = new(new IPEndPoint(addresses[2], port)) { Resolve = first.Resolve };
        CancellationToken token = TestContext.Current.CancellationToken;
        await foreign.Start(null, clusterId: "other").JoinAsync(token);

        RegisterNode[] nodes = [first.Start(null, [new("silos.test", port)]), second.Start(null, [new("silos.test", port)])];
        await Task.WhenAll(nodes.Select(node => node.JoinAsync(token))).WaitAsync(ListeningNode.Timeout, token);
        Assert.NotEqual(foreign.Node.Set!.Cluster, Assert.Single(nodes.Select(static node => node.Set!.Cluster).Distinct()));
    }

    /// <summary>A listener that never responds stands for a sidecar.</summary>
    [Fact]
    public async Task An_address_of_another_family_does_not_block_the_bootstrap()
    {
        Assert.SkipUnless(Socket.OSSupportsIPv6, "This test needs IPv6.");
        IPAddress[] addresses = [IPAddress.Loopback, IPAddress.IPv6Loopback];
        await using ListeningNode silo = new() { Resolve = _ => Task.FromResult(addresses) };
        using TcpListener silent = new(IPAddress.IPv6Loopback, silo.Endpoint.Port);
        silent.Start();
        CancellationToken token = TestContext.Current.CancellationToken;
        RegisterNode node = silo.Start(null, [new("silos.test", silo.Endpoint.Port)]);
        node.Peers.AnswerTime = TimeSpan.FromMilliseconds(100);

        await node.JoinAsync(token).WaitAsync(ListeningNode.Timeout, token);

        Assert.Equal(silo.Node.Self, Assert.Single(silo.Node.Set!.Voters));
    }

    private sealed record Pod(string Address, long ListedAtMs, long ListensAtMs)
    {
        public BootstrapElection Election { get; } = new(Address, expectedSilos: 1);

        public bool KnowsCluster { get; set; }
    }

    private sealed class World(int seed, Answers answers, Func<ElectionState, ElectionState> transmit)
    {
        private const string Departed = "departed";
        private const long MaxTimeMs = 600_000;

        private readonly Random _random = new(seed);
        private readonly List<Pod> _pods = [];
        private long _nowMs;
        private int _clusters;

        /// <summary>Runs until every silo knows a cluster, and returns the number of clusters.</summary>
        public int Run()
        {
            PriorityQueue<IEnumerator<int>, long> steps = new();
            int spreadMs = _random.Next(1, 10_000);
            for (int count = _random.Next(2, 7); _pods.Count < count;)
            {
                long listedAtMs = _random.Next(spreadMs);
                bool isCommon = answers == Answers.CommonSiloOnly && _pods.Count == 0;
                Pod pod = new($"{_random.Next(100)}.{_pods.Count}", listedAtMs, isCommon ? 0 : listedAtMs + _random.Next(spreadMs));
                _pods.Add(pod);
                steps.Enqueue(Live(pod).GetEnumerator(), pod.ListensAtMs);
            }

            while (!_pods.TrueForAll(static pod => pod.KnowsCluster) && steps.TryDequeue(out IEnumerator<int>? silo, out _nowMs))
            {
                Assert.True(_nowMs < MaxTimeMs, $"Seed {seed}: a silo has not found a cluster.");
                silo.MoveNext();
                steps.Enqueue(silo, _nowMs + silo.Current);
            }

            return _clusters;
        }

        /// <summary>Runs a silo, and yields the milliseconds between its steps.</summary>
        private IEnumerable<int> Live(Pod own)
        {
            int lagMs = _random.Next(2) * _random.Next(30_000);
            while (!own.KnowsCluster)
            {
                Dictionary<string, ElectionState> responses = [];
                foreach (string address in own.Election.BeginRound(Resolve(own, lagMs), _nowMs))
                {
                    yield return _random.Next(500) == 0 ? _random.Next(2000) : _random.Next(10);
                    Pod? other = _pods.Find(pod => pod.Address == address);
                    if (other?.ListensAtMs <= _nowMs && _random.Next(300) > 0)
                        responses[address] = Handshake(own, other);
                }

                if (!own.KnowsCluster && own.Election.EndRound(responses, vacant: []))
                {
                    yield return _random.Next(500);
                    own.KnowsCluster = true;
                    _clusters++;
                }

                yield return 100;
            }

            // A running silo keeps contacting the addresses of the name.
            while (true)
            {
                string[] listed = Resolve(own, lagMs);
                foreach (Pod other in _pods.Where(pod => pod != own && pod.ListensAtMs <= _nowMs && listed.Contains(pod.Address)))
                    Handshake(own, other);
                yield return 1000;
            }
        }

        private ElectionState Handshake(Pod from, Pod to)
        {
            from.Election.OnContact(to.Address, _nowMs);
            to.Election.OnContact(from.Address, _nowMs);
            from.KnowsCluster = to.KnowsCluster = from.KnowsCluster || to.KnowsCluster;
            return transmit(to.Election.State);
        }

        private string[] Resolve(Pod own, int lagMs)
        {
            if (answers == Answers.CommonSiloOnly)
                return own == _pods[0] ? [] : [own.Address, _pods[0].Address];
            IEnumerable<string> listed = _pods.Where(pod => pod.ListedAtMs <= _nowMs - lagMs).Select(static pod => pod.Address);
            if (_nowMs - lagMs < seed % 3 * 2000)
                listed = listed.Append(Departed);
            return [.. listed.Where(_ => answers == Answers.Stale || _random.Next(2) == 0)];
        }
    }
}
