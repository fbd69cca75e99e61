using System.Text;
using Grid.Replication.Primary;

namespace Grid.Replication.Layout;

/// <summary>The assignment of shard copies to silos while a layout is being planned. Silos are identified by their index.</summary>
/// <remarks>Its size follows the number of copies, not the number of shards times the number of silos.</remarks>
internal sealed class LayoutGrid : ILayoutLoad
{
    private readonly List<int>[] _holders;
    private readonly List<int>[] _formerHolders;
    private readonly List<int>[] _shardsOf;
    private readonly HashSet<int>?[] _spares;
    private readonly byte[][] _names;
    private readonly int[] _zoneOf;
    private readonly int[] _pinned;
    private readonly bool[] _isZoneClosed;
    private readonly Dictionary<string, int> _indexOf;

    public LayoutGrid(IReadOnlyList<ShardPlaces> present, LayoutSilo[] silos)
    {
        int shards = present.Count;
        Silos = silos;
        Memory = new LayoutMemory(silos, present);
        _holders = CreateLists(shards);
        _formerHolders = CreateLists(shards);
        _shardsOf = CreateLists(silos.Length);
        _spares = [.. silos.Select(static silo => silo.Spares?.ToHashSet())];
        _names = [.. silos.Select(static silo => Encoding.UTF8.GetBytes(silo.Silo))];
        _pinned = [.. Enumerable.Repeat(-1, shards)];
        string[] zones = [.. silos.Select(static silo => silo.EffectiveZone).Distinct()];
        _zoneOf = [.. silos.Select(silo => Array.IndexOf(zones, silo.EffectiveZone))];
        _isZoneClosed = new bool[zones.Length];
        _indexOf = silos.Index().ToDictionary(static silo => silo.Item.Silo, static silo => silo.Index);
    }

    public int Shards => _holders.Length;

    public LayoutSilo[] Silos { get; }

    public LayoutMemory Memory { get; }

    /// <summary>Creates an array of empty lists.</summary>
    public static List<int>[] CreateLists(int count) => [.. Enumerable.Range(0, count).Select(static _ => new List<int>())];

    /// <summary>Returns a silo's index, or -1 if it is not in the layout.</summary>
    public int IndexOf(string silo) => _indexOf.GetValueOrDefault(silo, -1);

    public bool Has(int silo, int shard) => _holders[shard].Contains(silo);

    /// <summary>Returns whether the silo held the copy before planning.</summary>
    public bool Had(int silo, int shard) => _formerHolders[shard].Contains(silo);

    /// <summary>Returns whether the silo has an outdated copy of the shard.</summary>
    public bool HasSpare(int silo, int shard) => _spares[silo]?.Contains(shard) == true;

    /// <summary>Returns the pseudorandom weight of a silo for a shard, which breaks ties.</summary>
    public ulong TieBreak(int silo, int shard) => ReplicaPlacement.Weight(shard, _names[silo]);

    public int CountOf(int shard) => _holders[shard].Count;

    /// <summary>Returns the number of the shard's copies in the silo's zone.</summary>
    public int InZoneOf(int shard, int silo)
    {
        int count = 0;
        foreach (int holder in _holders[shard])
        {
            if (_zoneOf[holder] == _zoneOf[silo])
                count++;
        }

        return count;
    }

    /// <summary>Returns the silos that have a shard, in ascending order. The caller must not change the list.</summary>
    public List<int> HoldersOf(int shard) => _holders[shard];

    /// <summary>Returns the shards that a silo has. The caller must not change the list.</summary>
    public List<int> ShardsOf(int silo) => _shardsOf[silo];

    /// <summary>Returns whether a silo lacks a shard, and has the memory for it.</summary>
    public bool CanTake(int silo, int shard) => !Has(silo, shard) && (Had(silo, shard) || Memory.Fits(silo, shard));

    /// <summary>Returns whether the pins, the zones and the target's memory allow a move.</summary>
    public bool CanMove(int shard, int from, int to) => CanMoveToZoneOf(shard, from, to) && CanTake(to, shard);

    public void Note(int silo, int shard)
    {
        _formerHolders[shard].Add(silo);
        Memory.OnHeld(silo, shard);
    }

    /// <summary>Pins the shard's primary and its copy to the silo.</summary>
    public void Pin(int silo, int shard) => _pinned[shard] = silo;

    public bool IsPinned(int silo, int shard) => _pinned[shard] == silo;

    public void Add(int silo, int shard)
    {
        _holders[shard].Insert(~_holders[shard].BinarySearch(silo), silo);
        _shardsOf[silo].Add(shard);
        Memory.OnAssigned(silo, shard, Had(silo, shard), sign: 1);
    }

    public void Remove(int silo, int shard)
    {
        _holders[shard].Remove(silo);
        _shardsOf[silo].Remove(shard);
        Memory.OnAssigned(silo, shard, Had(silo, shard), sign: -1);
    }

    /// <summary>Returns the cost of adding one copy to a silo.</summary>
    public double Cost(int silo) => LayoutBalance.Cost(LoadOf(silo), Silos[silo].Weight);

    /// <inheritdoc/>
    public int LoadOf(int silo) => _shardsOf[silo].Count;

    /// <inheritdoc/>
    public void FindTargets(int from, ReadOnlySpan<bool> isExcluded, List<int> targets)
    {
        Array.Clear(_isZoneClosed);
        for (int to = 0; to < Silos.Length; to++)
        {
            if (isExcluded[to] || _isZoneClosed[_zoneOf[to]])
                continue;
            if (CanMoveAny(from, to, out bool isZoneOpen))
                targets.Add(to);
            _isZoneClosed[_zoneOf[to]] = !isZoneOpen;
        }
    }

    /// <summary>
    /// Moves a copy between two silos. Copies that this plan has already moved are preferred, since moving them again is free, and then
    /// those that the target has as a spare. Ties are broken by a deterministic hash, so that a silo's shards do not all have their other
    /// copies on one silo, which would take over all of them after a failure.
    /// </summary>
    public void Move(int from, int to)
    {
        int best = -1;
        (int, ulong) bestWorth = default;
        foreach (int shard in _shardsOf[from])
        {
            bool isCheap = Had(to, shard) || HasSpare(to, shard);
            (int, ulong) worth = ((Had(from, shard) ? 0 : 2) + (isCheap ? 1 : 0), TieBreak(to, shard));
            bool isBetter = best < 0 || worth.CompareTo(bestWorth) > 0;
            if (isBetter && CanMove(shard, from, to) && Memory.AllowsBalancing(shard, from, to))
            {
                best = shard;
                bestWorth = worth;
            }
        }

        if (best < 0)
            throw new InvalidOperationException($"Silo {from} has no copy to move to silo {to}.");
        Remove(from, best);
        Add(to, best);
    }

    /// <summary>Returns whether a copy can move between two silos, and also whether one could move to the target's zone.</summary>
    private bool CanMoveAny(int from, int to, out bool isZoneOpen)
    {
        isZoneOpen = false;
        foreach (int shard in _shardsOf[from])
        {
            if (!CanMoveToZoneOf(shard, from, to))
                continue;
            isZoneOpen = true;
            if (CanTake(to, shard) && Memory.AllowsBalancing(shard, from, to))
                return true;
        }

        return false;
    }

    /// <summary>A move never worsens the zone spread.</summary>
    private bool CanMoveToZoneOf(int shard, int from, int to) =>
        !IsPinned(from, shard) && (_zoneOf[from] == _zoneOf[to] || InZoneOf(shard, to) < InZoneOf(shard, from));
}
