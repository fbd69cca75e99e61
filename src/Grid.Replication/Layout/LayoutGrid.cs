using Grid.Replication.Primary;

namespace Grid.Replication.Layout;

/// <summary>The assignment of shard copies to silos while a layout is being planned. Silos are identified by their index.</summary>
internal sealed class LayoutGrid
{
    private readonly bool[,] _has;
    private readonly bool[,] _had;
    private readonly bool[,] _hasSpare;
    private readonly ulong[,] _taste;
    private readonly int[] _load;
    private readonly int[] _zoneOf;
    private readonly int[,] _inZone;
    private readonly int[] _copies;
    private readonly int[] _pinned;
    private readonly Dictionary<string, int> _indexOf;

    public LayoutGrid(int shards, IReadOnlyList<LayoutSilo> silos)
    {
        Shards = shards;
        Silos = silos;
        _has = new bool[silos.Count, shards];
        _had = new bool[silos.Count, shards];
        _hasSpare = new bool[silos.Count, shards];
        _taste = new ulong[silos.Count, shards];
        for (int silo = 0; silo < silos.Count; silo++)
        {
            for (int shard = 0; shard < shards; shard++)
                _taste[silo, shard] = ReplicaPlacement.Weight(shard, silos[silo].Silo);
            foreach (int shard in silos[silo].Spares ?? [])
                _hasSpare[silo, shard] = true;
        }

        _load = new int[silos.Count];
        _copies = new int[shards];
        _pinned = [.. Enumerable.Repeat(-1, shards)];
        string[] zones = [.. silos.Select(silo => silo.EffectiveZone).Distinct()];
        _zoneOf = [.. silos.Select(silo => Array.IndexOf(zones, silo.EffectiveZone))];
        _inZone = new int[zones.Length, shards];
        _indexOf = silos.Select((silo, i) => (silo.Silo, i)).ToDictionary(pair => pair.Silo, pair => pair.i);
    }

    public int Shards { get; }

    public IReadOnlyList<LayoutSilo> Silos { get; }

    /// <summary>Returns a silo's index, or -1 if it is not in the layout.</summary>
    public int IndexOf(string silo) => _indexOf.GetValueOrDefault(silo, -1);

    public bool Has(int silo, int shard) => _has[silo, shard];

    /// <summary>Returns whether the silo held the copy before planning.</summary>
    public bool Had(int silo, int shard) => _had[silo, shard];

    /// <summary>Returns whether the silo has an outdated copy of the shard.</summary>
    public bool HasSpare(int silo, int shard) => _hasSpare[silo, shard];

    /// <summary>Returns the pseudorandom tie-break weight of a silo for a shard.</summary>
    public ulong Taste(int silo, int shard) => _taste[silo, shard];

    public int CountOf(int shard) => _copies[shard];

    /// <summary>Returns the number of the shard's copies in the silo's zone.</summary>
    public int InZoneOf(int shard, int silo) => _inZone[_zoneOf[silo], shard];

    public IEnumerable<int> HoldersOf(int shard) => Enumerable.Range(0, Silos.Count).Where(silo => _has[silo, shard]);

    public void Note(int silo, int shard) => _had[silo, shard] = true;

    /// <summary>Pins the shard's primary and its copy to the silo.</summary>
    public void Pin(int silo, int shard) => _pinned[shard] = silo;

    public bool IsPinned(int silo, int shard) => _pinned[shard] == silo;

    public void Add(int silo, int shard) => Change(silo, shard, 1);

    public void Remove(int silo, int shard) => Change(silo, shard, -1);

    /// <summary>Returns the cost of adding one copy to a silo.</summary>
    public double Cost(int silo) => ((2 * _load[silo]) + 1) / (double)Silos[silo].Weight;

    /// <summary>
    /// Returns the best shard to move between two silos, or -1 if there is none. A move never worsens the zone spread. Copies that this
    /// plan has already moved are preferred, since moving them again is free, and then those that the target has as a spare.
    /// Ties are broken by a deterministic hash, so that a silo's shards do not all have their other copies on one silo, which would take
    /// over all of them after a failure.
    /// </summary>
    public int CanGive(int from, int to)
    {
        int best = -1;
        (int, ulong) bestWorth = default;
        for (int shard = 0; shard < Shards; shard++)
        {
            if (!_has[from, shard] || _has[to, shard] || IsPinned(from, shard))
                continue;
            bool sameZone = _zoneOf[from] == _zoneOf[to];
            if (!sameZone && _inZone[_zoneOf[to], shard] > _inZone[_zoneOf[from], shard] - 1)
                continue;
            (int, ulong) worth = ((_had[from, shard] ? 0 : 2) + (_had[to, shard] || _hasSpare[to, shard] ? 1 : 0), _taste[to, shard]);
            if (best < 0 || worth.CompareTo(bestWorth) > 0)
                (best, bestWorth) = (shard, worth);
        }

        return best;
    }

    public void Give(int from, int to, int shard)
    {
        Remove(from, shard);
        Add(to, shard);
    }

    private void Change(int silo, int shard, int by)
    {
        _has[silo, shard] = by > 0;
        _load[silo] += by;
        _copies[shard] += by;
        _inZone[_zoneOf[silo], shard] += by;
    }
}
