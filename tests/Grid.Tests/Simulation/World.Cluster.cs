using Grid.Tests.Simulation.Progress;

namespace Grid.Tests.Simulation;

/// <content>Silos, membership, calls and the routing to primaries.</content>
internal sealed partial class World
{
    private const long RetransmissionUs = 200_000;

    private readonly HashSet<(int From, int To)> _cut = [];
    private readonly Dictionary<int, List<SimSilo>> _hosts = [];
    private readonly HashSet<(int From, int To)> _clientCuts = [];

    /// <summary>The minority side of a partition. The majority may declare these silos dead at any time.</summary>
    public HashSet<SimSilo> Doomed { get; } = [];

    /// <summary>The newest incarnation of each silo, including dead ones.</summary>
    public List<SimSilo> Silos { get; } = [];

    /// <summary>Older incarnations that were declared dead but have not noticed yet.</summary>
    public List<SimSilo> Zombies { get; } = [];

    public SimSilo?[] Directory { get; }

    public List<SimSilo> Running { get; } = [];

    /// <summary>The network that replaces the plan's delays, if any.</summary>
    public DistantLink? DistantLink { get; set; }

    /// <summary>The time by which the timeouts of the simulated runtime grow, to allow for a distant silo.</summary>
    public long ExtraTimeoutUs => 2L * (DistantLink?.RoundTripUs ?? 0);

    /// <summary>Returns the running silos that may have a copy of a shard. A large cluster is too slow to search after every step.</summary>
    public List<SimSilo> HostsOf(int shard) => ControlPlane is null ? Running : _hosts.GetValueOrDefault(shard) ?? (_hosts[shard] = []);

    /// <summary>Returns the silo with this name, or null if it is not running.</summary>
    public SimSilo? Find(string name)
    {
        if (ControlPlane is not null)
            return ControlPlane.Find(name);
        foreach (SimSilo silo in Running)
        {
            if (silo.Name == name)
                return silo;
        }

        return null;
    }

    /// <summary>Starts a silo or its next incarnation.</summary>
    public void Join(int index)
    {
        int generation = 1;
        if (index < Silos.Count)
        {
            generation = Silos[index].Generation + 1;
            if (Silos[index].Up)
                Zombies.Add(Silos[index]);
        }

        SimSilo silo = new(this, index, generation);
        if (index < Silos.Count)
            Silos[index] = silo;
        else
            Silos.Add(silo);
        Running.Add(silo);
        Note($"{silo.Name} joins");
        AnnounceMembership();
    }

    /// <summary>Ends a silo's process immediately. The other silos detect it later.</summary>
    public void Crash(SimSilo silo, bool restart = true, bool losesPower = false)
    {
        if (!silo.Up)
            return;
        Note($"{silo.Name} {(losesPower ? "loses power" : "crashes")}");
        for (int shard = 0; losesPower && shard < Plan.Shards; shard++)
            Oracles[shard].OnPowerLost();
        silo.Stop(losesPower);
        Zombies.Remove(silo);
        Running.Remove(silo);
        foreach (Slot slot in silo.Slots)
        {
            HostsOf(slot.Shard).Remove(silo);
            Touch(slot.Shard);
        }

        if (silo.DeclaredDead)
            return;
        After(Faults.Between(200, 1200) * 1000L, null, () => DeclareDead(silo));
        if (restart)
            After(Faults.Between(300, 2500) * 1000L, null, () => Rejoin(silo));
    }

    /// <summary>Kills a silo or cuts its machine's power, regardless of its membership state, and restarts it.</summary>
    public void Reset(SimSilo silo, bool losesPower)
    {
        bool isAbandoned = silo.Up && silo.DeclaredDead;
        Crash(silo, losesPower: losesPower);
        if (isAbandoned)
            After(Faults.Between(300, 2500) * 1000L, null, () => Rejoin(silo));
    }

    /// <summary>Declares a silo dead although it may be alive. The silo finds out later.</summary>
    public void DeclareDead(SimSilo silo)
    {
        if (silo.DeclaredDead)
            return;
        Note($"{silo.Name} is declared dead");
        silo.DeclaredDead = true;
        AnnounceMembership();
        if (silo.Up)
        {
            After(Faults.Between(10, 2500) * 1000L, silo, () =>
            {
                Crash(silo);
                After(Faults.Between(100, 1000) * 1000L, null, () => Rejoin(silo));
            });
        }
    }

    public bool Reaches(SimSilo? from, SimSilo? to) => from is null || to is null || from.Index == to.Index
        || !(from.IsClientMachine || to.IsClientMachine ? _clientCuts : _cut).Contains((from.Index, to.Index));

    /// <summary>Drops all messages in one direction. The other direction is unaffected.</summary>
    public void Cut(SimSilo from, SimSilo to)
    {
        _cut.Add((from.Index, to.Index));
        NoteCause(from, "cut off");
        NoteCause(to, "cut off");
    }

    /// <summary>Drops or restores the messages between a client's machine and a silo, in one direction.</summary>
    public void CutClient(SimSilo from, SimSilo to, bool isCut)
    {
        if (isCut)
            _clientCuts.Add((from.Index, to.Index));
        else
            _clientCuts.Remove((from.Index, to.Index));
    }

    /// <summary>Records a fault that can justify ended links and full syncs on a silo.</summary>
    public void NoteCause(SimSilo silo, string cause)
    {
        foreach (Oracle oracle in Oracles)
            oracle.NoteCause(silo, cause);
    }

    public void Heal()
    {
        Repair();
        Doomed.Clear();
    }

    /// <summary>Heals the network. Decisions made during the partition may still take effect.</summary>
    public void Repair()
    {
        foreach (SimSilo silo in Silos.Where(silo => _cut.Any(pair => pair.From == silo.Index || pair.To == silo.Index)))
        {
            silo.Trouble(NowMs);
            NoteCause(silo, "was cut off");
        }

        _cut.Clear();
        Suspensions.IsPartitioned = false;
    }

    /// <summary>Sends a one-way message, which may be delayed, lost or reordered.</summary>
    public void Announce(SimSilo? from, SimSilo? to, Action arrives)
    {
        if (!Reaches(from, to) || (Chaos && Random.Chance(Plan.CallLost)))
            return;
        After(CallDelayUs(to), to, arrives);
    }

    /// <summary>Returns a delay that is usually short, but occasionally so long that later calls overtake this one.</summary>
    public long CallDelayUs(SimSilo? to)
    {
        if (DistantLink is not null)
            return DistantLink.DelayUs(to);
        if (Plan.FixedDelayUs is { } delayUs)
            return delayUs;
        long stuck = Chaos && Random.Chance(Plan.CallStuck) ? Random.Below(400_000) : 0;
        long retransmission = to is { PacketLoss: > 0 } && Random.Chance(to.PacketLoss) ? RetransmissionUs : 0;
        long lasting = 1000L * (to?.DelayMs ?? 0);
        return stuck + retransmission + lasting + ((50 + Random.Below(Plan.CallDelayUsMax)) * (to?.SlowFactor ?? 1));
    }

    /// <summary>Calls a shard's primary at the location that the caller has cached. The call fails if no reply arrives.</summary>
    public void CallShard(SimSilo? from, SimSilo?[] known, int shard, long timeoutUs, Action<SimPrimary, Action> arrives, Action fails)
    {
        bool answered = false;
        SimSilo? target = known[shard] ??= Directory[shard];
        if (Chaos && Random.Chance(0.3))
            target = AnyActivation(shard) ?? target;
        After(timeoutUs + ExtraTimeoutUs, from, () => Fail());
        if (target is null || !target.Up || (target.DeclaredDead && target.Slot(shard).Primary is null))
        {
            Directory[shard] = Directory[shard] == target ? null : Directory[shard];
            After(Random.Between(1, 20) * 1000L, from, Fail);
            return;
        }

        Announce(from, target, () =>
        {
            Slot slot = target.Slot(shard);
            SimPrimary? there = slot.Ghosts.Count > 0 && Random.Chance(0.5) ? slot.Ghosts[^1] : slot.Primary;
            if (there is null)
            {
                Announce(target, target, () => { });
                After(CallDelayUs(null), from, Fail);
                return;
            }

            arrives(there, () => answered = true);
        });

        void Fail()
        {
            if (answered)
                return;
            answered = true;
            known[shard] = Directory[shard] == target ? null : Directory[shard];
            Place(shard);
            fails();
        }
    }

    /// <summary>Makes some silo try to activate a shard's primary, after a caller failed to reach it.</summary>
    public void Place(int shard)
    {
        if (Directory[shard] is { Up: true, DeclaredDead: false } there && there.Slot(shard).Primary is not null && !Random.Chance(0.1))
            return;
        SimSilo[] active = [.. Silos.Where(silo => silo.Up && !silo.DeclaredDead && !silo.Leaves)];
        if (active.Length == 0)
            return;
        SimSilo chosen = Random.Pick(active);
        After(CallDelayUs(chosen), chosen, () => chosen.Slot(shard).Activate());
    }

    /// <summary>Returns any activation of the shard's grain. If there are two, a call may reach either.</summary>
    public SimSilo? AnyActivation(int shard)
    {
        SimSilo[] active = [.. Running.Where(silo => silo.Slot(shard).Primary is not null)];
        return active.Length > 1 ? Random.Pick(active) : null;
    }

    private void Rejoin(SimSilo silo)
    {
        if (Silos[silo.Index] != silo)
            return;
        DeclareDead(silo);
        Join(silo.Index);
    }

    /// <summary>Delivers a membership change to each silo after its own delay.</summary>
    public void AnnounceMembership()
    {
        if (ControlPlane is not null)
            return;
        foreach (SimSilo silo in Running)
            After(Random.Between(0, 150) * 1000L, silo, silo.LearnMembership);
    }
}
