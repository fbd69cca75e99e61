using System.Runtime.InteropServices;
using Grid.Storage;

namespace Grid.Replication.Capacity;

/// <content>The memory limits of silos. Any primary whose shard has a copy on a silo can make room there.</content>
internal sealed partial class CapacityLedger
{
    /// <summary>An eviction shows in a silo's usage only after it is applied there, so the usage is measured at most this often.</summary>
    private const int MeasureEveryMs = 50;

    /// <summary>Until a full silo has reported its excess, each measurement evicts 1/N of the evictable data.</summary>
    private const int UnknownExcessPart = 256;

    private volatile bool _hasCrowdedPeer;

    /// <summary>Whether another silo is short of memory.</summary>
    public bool HasCrowdedPeer => _hasCrowdedPeer;

    /// <summary>Records the silos of a shard's in-sync copies, and returns their accounts.</summary>
    public SiloAccount[] SetSilos(ShardAccount shard, string[] silos)
    {
        lock (_lock)
        {
            shard.Silos = silos;
            SiloAccount[] accounts = Array.ConvertAll(silos, SiloOf);
            Recount();
            return accounts;
        }
    }

    /// <summary>Records the pressure that a replica's acknowledgement has reported.</summary>
    public void NotePressure(string name, MemoryPressure pressure)
    {
        lock (_lock)
        {
            SiloAccount silo = SiloOf(name);
            if (silo.IsOwn || silo.Pressure == pressure)
                return;
            silo.Usage = silo.Usage with { Pressure = pressure };
            NotePeerPressure();
        }
    }

    /// <summary>Returns the next victims among the shards that have a copy on a silo.</summary>
    public Nominees NomineesOf(SiloAccount silo) => silo.Nominees ?? CollectNominees(silo);

    /// <summary>Returns the size of the keyspaces' parts that have something to evict and a copy on a silo.</summary>
    public long EvictableBytes(SiloAccount silo)
    {
        lock (_lock)
            return ShardsOn(silo).SelectMany(static shard => shard.Keyspaces.Values).Sum(static one => one.Nominee is null ? 0 : one.Used.Bytes);
    }

    /// <summary>Changes the bytes that are due for crowded silos: up for a write that found nothing cold to evict, down for evictions.</summary>
    public void AddDue(SiloAccount[] silos, long bytes)
    {
        lock (_lock)
        {
            foreach (SiloAccount silo in silos)
            {
                silo.DueBytes = silo.Pressure == MemoryPressure.None || NomineesOf(silo).IsEmpty ? 0 : silo.DueBytes + bytes;
                if (bytes > 0)
                    WakeEvictor(silo);
            }
        }
    }

    /// <summary>Updates the evictions that are due for a crowded silo. One that sends reports is measured when they arrive.</summary>
    public void Measure(SiloAccount silo, long nowMs)
    {
        lock (_lock)
        {
            if (silo.Sequence == 0)
                MeasureIfDue(silo, nowMs);
            WakeEvictor(silo);
        }
    }

    private void MeasureIfDue(SiloAccount silo, long nowMs)
    {
        MemoryUsage usage = silo.Usage;
        if (usage.Pressure == MemoryPressure.None || nowMs - silo.MeasuredAtMs < MeasureEveryMs)
            return;
        long excess = usage.LimitBytes != 0 ? MemoryBudget.ExcessBytes(usage.UsedBytes, usage.LimitBytes)
            : usage.Pressure == MemoryPressure.Full ? (EvictableBytes(silo) / UnknownExcessPart) + 1
            : 0;
        (silo.DueBytes, silo.MeasuredAtMs) = (NomineesOf(silo).ShareOf(new Amount(0, excess), _silo, Now).Bytes, nowMs);
    }

    private void WakeEvictor(SiloAccount silo)
    {
        if (silo.Pressure == MemoryPressure.None || NomineesOf(silo) is not { IsEmpty: false } nominees)
            return;
        if (silo.DueBytes > 0 && nominees.FindEvictor(_silo, Now) is { } evictor)
            evictor.Wake!();
        else if (silo.DueBytes > 0 || silo.Pressure == MemoryPressure.Full || nominees.FindEvictor(_silo, Now) is null)
            RequestRound();
    }

    private Nominees CollectNominees(SiloAccount silo)
    {
        lock (_lock)
            return silo.Nominees ??= new Nominees(ShardsOn(silo), keyspace: null);
    }

    private void NotePeerPressure() => _hasCrowdedPeer = _silos.Values.Any(static silo => !silo.IsOwn && silo.Pressure != MemoryPressure.None);

    private IEnumerable<ShardAccount> ShardsOn(SiloAccount silo) => Shards.Where(shard => shard.Owner is not null && shard.Silos.Contains(silo.Silo));

    private SiloAccount SiloOf(string name) => CollectionsMarshal.GetValueRefOrAddDefault(_silos, name, out _) ??= new SiloAccount(name, own: null);
}
