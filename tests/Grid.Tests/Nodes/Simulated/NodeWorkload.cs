using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Storage;
using Grid.Tests.Replication.Rigs;
using Grid.Tests.Simulation;
using Grid.Transport;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Writes new keys to several shards of a node at once, as one read of a client's connection does, and checks the replies.</summary>
internal sealed class NodeWorkload(NodeCluster cluster) : INodeWorkload
{
    /// <summary>The size of a value that is too large for a direct connection.</summary>
    public const int LargeValueBytes = 600_000;

    private const int SlowShard = 0;
    private const int MaxOpenWrites = 8;

    /// <summary>A few round trips. It is less than a tick, so a write that waits for one is too slow.</summary>
    private const int MaxLatencyUs = 30_000;

    private static readonly string LargeValue = new('x', LargeValueBytes);

    private readonly World _world = cluster.World;
    private readonly List<(int Shard, string Key)> _acknowledged = [];
    private readonly int[] _open = new int[NodeCluster.Shards];
    private int _writes;

    public bool IsIdle => Array.TrueForAll(_open, static open => open == 0);

    /// <summary>Writes until the faults end.</summary>
    public void Start()
    {
        if (!_world.Chaos)
            return;
        SimulatedNode node = _world.Random.Pick(cluster.Nodes);
        using (FlushScope.Begin())
        {
            foreach (int shard in node.Node.Primaries.Shards())
            {
                if (_open[shard] < MaxOpenWrites && _world.Random.Chance(0.7))
                    Write(node, shard);
            }
        }

        _world.After(_world.Random.Below(2000), null, Start);
    }

    /// <summary>Checks that every copy of a settled cluster has every acknowledged write.</summary>
    public void CheckCopies()
    {
        foreach ((int shard, string name) in _acknowledged)
        {
            byte[] key = Encoding.UTF8.GetBytes(name);
            foreach (SimulatedNode node in cluster.Nodes)
            {
                Keyspace? keyspace = node.Node.Copies.Find(shard)!.Copy.Store.Find("ks");
                if (keyspace?.TryReadShared(key, KeyHash.Compute(key), World.UnixEpochMs, null, out _, out _) != SharedReadStatus.Found)
                    throw _world.Violation($"Invariant 1: {node.Name} has lost the acknowledged key {name} of shard {shard}.");
            }
        }
    }

    private void Write(SimulatedNode node, int shard)
    {
        bool isLarge = cluster.Scenario == NodeScenario.SlowCopy && shard == SlowShard && _open[shard] == 0;
        string key = _world.KeyOf(shard, $"w{++_writes}");
        ShardHost host = node.Node.Primaries.Find(shard)!;
        PooledBuffer request = Requests.Build([Op.Set(key, isLarge ? LargeValue : "v")], epoch: host.Primary.Epoch, shard: shard);
        long sentAtUs = _world.NowUs;
        _open[shard]++;
        node.Node.Requests.Dispatch(
            new SimToken(_world.Random.Chance(0.8), reply => OnReply(shard, key, Answer.Read(reply), _world.NowUs - sentAtUs)),
            request.HandOver(),
            node);
    }

    private void OnReply(int shard, string key, Answer answer, long latencyUs)
    {
        _open[shard]--;
        if (answer.Status != BatchStatus.Ok || answer.Only.Status != OperationStatus.Ok)
        {
            if (cluster.MustKeepLinks(shard))
                _world.Fail($"Invariant 23: a write to shard {shard} fails: {answer}.");
            return;
        }

        _world.Count("Acknowledged");
        _acknowledged.Add((shard, key));
        long offset = EntryVersion.Offset(answer.Only.Version);
        foreach (CopyName member in cluster.Records[shard].InSync)
        {
            ShardCopy? copy = cluster.FindCopy(shard, member);
            if (copy is null || copy.Log.EndOffset < offset)
                _world.Fail($"Invariant 1: offset {offset} of shard {shard} is acknowledged before {member} has it.");
        }

        if (cluster.Scenario != NodeScenario.SlowCopy)
            return;
        if (shard != SlowShard && latencyUs > MaxLatencyUs)
            _world.Fail($"Invariant 24: a write to shard {shard} took {latencyUs / 1000} ms while only shard {SlowShard} has a slow copy.");
        if (latencyUs >= NodeRoute.SlowCallMs * 1000)
            _world.Count("SlowWrite");
    }
}
