using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Storage;
using Grid.Tests.Simulation;
using Grid.Tests.Simulation.Pairs;
using Grid.Tests.Simulation.Port;
using Xunit;

namespace Grid.Tests.RoundTrips;

/// <summary>
/// A simulated cluster without faults, and an external client with the default options. Every message takes the same virtual time, even
/// between two primaries of one silo, so the duration of a call is its number of round trips.
/// </summary>
internal sealed class FixedDelayCluster : IClusterInfoSource, IDisposable
{
    public const int Shards = 3;

    /// <summary>A keyspace with a unique index on the member "mail".</summary>
    public const string UniqueKeyspace = "accounts";

    /// <summary>Much longer than the simulated work and flushes of a call.</summary>
    private const int RoundTripUs = 20_000;

    private const int TimeoutMs = 10_000;

    private static readonly Dictionary<string, IndexDefinition[]> Indexes = new()
    {
        [UniqueKeyspace] = [new([Term.Member(QueryField.Of(FieldType.Text, "mail"))]) { Unique = new(Id: 1) }],
    };

    private readonly World _world;

    /// <param name="hasDisks">Whether silos have disks. The simulation then models the connections between them.</param>
    public FixedDelayCluster(bool hasDisks = false)
    {
        SimRandom random = new(1);
        SimPlan plan = FaultProfile.Reliable(FrameWorkload.WithPairs(SimPlan.Draw(random)));
        plan = plan with
        {
            Shards = Shards,

            // Every silo has a copy of every shard, and one has no primary.
            Silos = Shards + 1,
            Primary = plan.Primary with { Replicas = Shards },
            Clients = 0,
            FixedDelayUs = RoundTripUs / 2,
            StreamDelayUs = RoundTripUs / 4,
            HasOracle = false,
            HasPairs = !hasDisks,
            FlushMs = hasDisks ? 1000 : 0,
            Routing = KeyspaceRouting.Initial.With(UniqueIndexes.From(Indexes)!),
        };
        _world = new World(seed: 1, plan, random, new PagePool());
        Simulator.CreateShards(_world);
        _world.Chaos = false;
        SimScheduler scheduler = new(_world, silo: null);
        SimRoutes routes = new(_world, home: null, ClientPath.Connections, scheduler);
        OperationDispatcher dispatcher = new(new GridClientOptions(), routes.Router, this, scheduler, scheduler, new Random(1));
        Grid = new GridClient(dispatcher, new SimClient.NoSerializer());
        Settle();
    }

    public IGrid Grid { get; }

    public string KeyOn(int shard) => _world.KeyOf(shard, "key");

    /// <summary>Connects to the Redis port of a silo without primaries. The connection itself takes no round trip.</summary>
    public PortConnection ConnectToPort()
    {
        SimPort port = new(_world.Silos.Except(_world.Directory).First()!, new SimRandom(1));
        Settle();
        return new PortConnection(port, isResp3: false);
    }

    /// <summary>Returns the round trips of the slowest of some calls, which start a third of a round trip apart, after a warm-up.</summary>
    public int Count(Func<Task> call, int calls = 1)
    {
        Measure(call, 1);
        Settle();
        return (int)Math.Round((double)Measure(call, calls) / RoundTripUs);
    }

    public void Dispose() => _world.Silos.ForEach(static silo => silo.Stop());

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() =>
        new(new ClusterInfo(Shards, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "simulated"));

    private long Measure(Func<Task> call, int calls)
    {
        List<Task<long>> started = [];
        for (int i = 0; i < calls; i++)
            _world.After(i * RoundTripUs / 3, null, () => started.Add(TimeAsync()));
        Assert.True(_world.RunUntil(_world.NowMs + TimeoutMs, () => started.Count(static task => task.IsCompleted) == calls));
        return started.Max(static task => task.Result);

        async Task<long> TimeAsync()
        {
            long startedUs = _world.NowUs;
            await call().ConfigureAwait(false);
            return _world.NowUs - startedUs;
        }
    }

    /// <summary>Lets connections open and replicas apply their mutations, and builds the indexes as a silo does in the background.</summary>
    private void Settle()
    {
        _world.RunFor(1000);
        foreach (Slot slot in _world.Silos.SelectMany(static silo => silo.Slots))
            slot.Copy?.Store.UpdateIndexes(Indexes, maxEntries: 100);
    }
}
