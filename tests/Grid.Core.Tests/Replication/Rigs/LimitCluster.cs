using Grid.Formats.Operations;
using Grid.Replication.Capacity;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>
/// Primaries on several silos that share their limits. Shard N is on silo N modulo the number of silos. Ticks and the messages of rounds
/// are pending until <see cref="Step"/> runs one of them, in a seeded order.
/// </summary>
internal sealed class LimitCluster
{
    private readonly List<Action> _pending = [];
    private readonly HashSet<int> _woken = [];
    private readonly Random _random;

    public LimitCluster(int silos, int shards, Dictionary<string, KeyspaceBounds> keyspaces, int seed = 1)
    {
        _random = new Random(seed);
        Silos = [.. Enumerable.Range(0, silos).Select(number => new Silo(this, $"{(char)('a' + number)}"))];
        PrimaryOptions options = new() { Replicas = 0, BacklogBytesMax = 64 << 10, Keyspaces = keyspaces };
        Shards = [.. Enumerable.Range(0, shards).Select(shard => StartPrimary(shard, Silos[shard % silos], options))];
        Array.ForEach(Silos, static silo => silo.Ledger.RequestRound());
    }

    public Silo[] Silos { get; }

    public PrimaryRig[] Shards { get; }

    /// <summary>The number of requests that <see cref="Do"/> had to wait for.</summary>
    public int Waits { get; private set; }

    public Amount UsageOf(string keyspace) =>
        Shards.Aggregate(default(Amount), (sum, shard) => shard.Copy.Store.Find(keyspace) is { } part ? sum + Amount.Of(part) : sum);

    /// <summary>Starts a term, on a new copy unless one is given.</summary>
    public PrimaryRig StartPrimary(int shard, Silo silo, PrimaryOptions options, ShardCopy? copy = null, long epoch = 1)
    {
        copy ??= new(shard, new CopyName(silo.Name, Guid.NewGuid()), silo.Pages) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
        ShardRecord record = ShardRecord.Fresh(shard, PrimaryRig.Lineage, Guid.NewGuid()).WithPrimary(copy.Name, epoch, [], Guid.NewGuid());
        string[] others = [.. Silos[1..].Select(static other => other.Name)];
        return new PrimaryRig(options, copy, record, others, primary => primary.ShareLimits(silo.Ledger, () =>
        {
            if (_woken.Add(shard))
                _pending.Add(() => Tick(shard));
        }));
    }

    public Ticket Send(int shard, ulong client, params Op[] operations) =>
        Shards[shard].Execute(Requests.Build(operations, client: client, shard: shard));

    /// <summary>Executes an operation and waits for its result.</summary>
    public Result Do(int shard, Op operation)
    {
        Ticket ticket = Send(shard, client: 7, operation);
        Waits += ticket.IsWaiting ? 1 : 0;
        return Await(ticket).Only;
    }

    public void Set(int shard, string key, string value = "v", string keyspace = "ks") =>
        Assert.Equal(OperationStatus.Ok, Do(shard, Op.Set(key, value) with { Keyspace = keyspace }).Status);

    public Answer Await(Ticket ticket)
    {
        for (int steps = 1; ticket.IsWaiting; steps++)
        {
            Assert.True(steps < 100_000, "The request never completes.");
            if (!Step() || steps % 100 == 0)
                PassTime();
        }

        return ticket.Done;
    }

    /// <summary>Runs one pending event. Returns false if there is none.</summary>
    public bool Step()
    {
        if (_pending.Count == 0)
            return false;
        int index = _random.Next(_pending.Count);
        Action next = _pending[index];
        _pending.RemoveAt(index);
        next();
        return true;
    }

    /// <summary>Advances the time by one tick.</summary>
    public void PassTime() => Array.ForEach(Shards, static shard => shard.Wait(50));

    /// <summary>Runs until no event is pending after a tick's effects.</summary>
    public void Settle()
    {
        Array.ForEach(Silos, static silo => silo.Ledger.RequestRound());
        PassTime();
        for (int steps = 1; Step(); steps++)
        {
            Assert.True(steps < 100_000, "The cluster never comes to rest.");
            if (steps % 100 == 0)
                PassTime();
        }
    }

    private void Tick(int shard)
    {
        _woken.Remove(shard);
        Shards[shard].Core.Tick(Shards[shard].Now);
    }

    /// <summary>A silo's memory and ledger, and the host of its rounds.</summary>
    internal sealed class Silo
    {
        private readonly LimitCluster _cluster;
        private bool _isInRound;
        private bool _isRequested;

        public Silo(LimitCluster cluster, string name)
        {
            (_cluster, Name) = (cluster, name);
            Ledger = new CapacityLedger(name, Pages.Memory, RequestRound);
        }

        public string Name { get; }

        public PagePool Pages { get; } = new();

        public CapacityLedger Ledger { get; }

        /// <summary>Whether the silo neither calls nor responds.</summary>
        public bool IsSilent { get; set; }

        private void RequestRound()
        {
            _isRequested = true;
            if (!_isInRound)
                _cluster._pending.Add(BeginRound);
            _isInRound = true;
        }

        private void BeginRound()
        {
            _isRequested = false;
            if (IsSilent)
                return;
            Silo[] peers = [.. _cluster.Silos.Where(silo => silo != this)];
            UsageReport report = Ledger.BeginRound([.. peers.Select(static silo => silo.Name)]);
            int left = peers.Length + 1;
            foreach (Silo peer in peers)
            {
                _cluster._pending.Add(() =>
                {
                    UsageReport? response = peer.IsSilent ? null : peer.Ledger.Respond(report, _cluster.Shards[0].Ms);
                    _cluster._pending.Add(() =>
                    {
                        if (response is null)
                            Ledger.NoteSilence(peer.Name);
                        else
                            Ledger.Receive(response, _cluster.Shards[0].Ms);
                        EndCall();
                    });
                });
            }

            EndCall();

            void EndCall()
            {
                if (--left > 0)
                    return;
                Ledger.EndRound();
                _isInRound = false;
                if (_isRequested)
                    RequestRound();
            }
        }
    }
}
