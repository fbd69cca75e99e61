using Grid.Client.Near;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;

namespace Grid.Tests.Simulation;

/// <summary>A client's real leased cache. It counts the hits, and pauses or partitions the client if that has its own machine.</summary>
internal sealed class SimHolder
{
    private readonly World _world;
    private readonly SimSilo? _home;
    private readonly SimRandom _random;
    private long _countedHits;

    public SimHolder(World world, int id, SimSilo? home, OperationDispatcher dispatcher)
    {
        _world = world;
        _home = home;
        _random = world.RandomOf($"holder {id}");
        NearStore store = new(capacityBytes: _random.Chance(0.2) ? 8 << 10 : 1 << 20, seed: id);
        Cache = new LeasedCache(dispatcher, store, new NearClock(dispatcher.Clock)) { HolderName = $"client {id}" };
        dispatcher.LeasedCache = Cache;
        world.Holders.Add(this);
        if (home is { IsClientMachine: true } && world.Plan.HolderFaultMs > 0)
            ScheduleFault(home);
    }

    public LeasedCache Cache { get; }

    /// <summary>Counts the hits since the previous call as an event. Call this after starting a read.</summary>
    public void CountHits(string name)
    {
        long hits = Cache.OfferedKeyspaces().Sum(static keyspace => keyspace.Hits) - _countedHits;
        if (hits <= 0)
            return;
        _countedHits += hits;
        _world.Count(name, hits);
        if (_home is { } home && _world.Silos.Exists(silo => !_world.Reaches(home, silo) || !_world.Reaches(silo, home)))
            _world.Count("CacheHitWhileCutOff", hits);
    }

    /// <summary>Returns the entries of a shard with which the cache would answer now.</summary>
    public IEnumerable<NearEntry> Answerable(int shard)
    {
        long nowMs = Cache.Clock.NowMs;
        return _home is not { Up: false } && Cache.TermsOf(shard) is { } terms && nowMs < terms.UntilMs
            ? terms.Keyspaces.SelectMany(static keyspace => keyspace?.Entries ?? [])
                .Where(entry => entry.IsValid(OperationKind.Peek, nowMs + terms.ClockOffsetMs))
            : [];
    }

    /// <summary>Checks that no get of a shared key returned an older version than one that the client started before it.</summary>
    public void CheckOrderOfReads(List<SimCall> calls)
    {
        Dictionary<(string, string), SimCall> latest = [];
        foreach (SimCall read in calls.Where(static call => call is { Kind: OperationKind.Get, Version: > 0, Options.ReadMode: null }))
        {
            if (latest.GetValueOrDefault((read.Keyspace, read.Key)) is { } earlier && earlier.Version > read.Version)
                throw _world.Violation($"Invariant C8: {read} returned an older version than {earlier}.");
            latest[(read.Keyspace, read.Key)] = read;
        }
    }

    private void ScheduleFault(SimSilo machine) => _world.After(_random.Between(1, 2 * _world.Plan.HolderFaultMs) * 1000L, null, () =>
    {
        if (!_world.Chaos)
            return;
        int durationMs = _random.Chance(0.5) ? _random.Between(5, 200) : _random.Between(200, 1500);
        if (_random.Chance(0.4))
            Pause(machine, durationMs);
        else
            Partition(machine, durationMs);
        ScheduleFault(machine);
    });

    private void Pause(SimSilo machine, int durationMs)
    {
        _world.Note($"{machine.Name} pauses for {durationMs} ms");
        _world.Count("HolderPaused");
        machine.PauseClient(durationMs);
    }

    private void Partition(SimSilo machine, int durationMs)
    {
        int directions = _random.Between(1, 3);
        SimSilo[] silos = _random.Chance(0.5) ? [.. _world.Silos] : [_random.Pick(_world.Silos)];
        _world.Note($"{machine.Name} is cut off from {silos.Length} silos in directions {directions} for {durationMs} ms");
        _world.Count("HolderCutOff");
        Set(isCut: true);
        _world.After(durationMs * 1000L, null, () => Set(isCut: false));

        void Set(bool isCut)
        {
            foreach (SimSilo silo in silos)
            {
                if ((directions & 1) != 0)
                    _world.CutClient(machine, silo, isCut);
                if ((directions & 2) != 0)
                    _world.CutClient(silo, machine, isCut);
            }
        }
    }
}
