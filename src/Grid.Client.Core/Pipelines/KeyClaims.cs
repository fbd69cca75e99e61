using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>The places that a call uses in one <see cref="ShardPipeline.Slot"/>.</summary>
internal readonly record struct ShardFootprint(int Slot, Footprint Footprint);

/// <summary>Grants claims on keys, keyspaces and shards in the order in which they were added.</summary>
/// <remarks>
/// This is a lock table with intention locks. A claim joins the lines of all its places at once, so claims never wait for each other in a
/// cycle. Only <see cref="IsClaimed"/> is thread-safe.
/// </remarks>
/// <param name="slots">The number of pipelines.</param>
internal sealed class KeyClaims(int slots)
{
    private readonly Dictionary<Place, Line> _lines = [];
    private readonly int[] _linesInSlot = new int[slots];

    /// <summary>The claims that had to wait and have since been granted, in that order. The caller dequeues them.</summary>
    public Queue<Claim> Granted { get; } = new();

    /// <summary>Returns whether any claim involves a pipeline.</summary>
    public bool IsClaimed(int slot) => Volatile.Read(ref _linesInSlot[slot]) > 0;

    /// <summary>Returns whether a new claim would have to wait.</summary>
    public bool Blocks(ReadOnlySpan<ShardFootprint> footprints)
    {
        foreach (ShardFootprint used in footprints)
        {
            foreach (PlaceUse use in used.Footprint.Uses)
            {
                if (_lines.TryGetValue(new Place(used.Slot, use.Place), out Line? line) && !line.Admits(use.Role))
                    return true;
            }
        }

        return false;
    }

    /// <summary>Adds a claim for one footprint of any scope, or for several keys.</summary>
    public Claim Add(ReadOnlySpan<ShardFootprint> footprints)
    {
        Claim claim = new(footprints.Length);
        foreach (ShardFootprint used in footprints)
        {
            foreach (PlaceUse use in used.Footprint.Uses)
            {
                Place place = new(used.Slot, use.Place);
                Line line = CollectionsMarshal.GetValueRefOrAddDefault(_lines, place, out bool exists) ??= new Line(place);
                if (!exists)
                    CountLine(used.Slot, 1);
                if (line.Adding is null)
                    claim.Parts.Add(line.Adding = new Part(claim, line));
                line.Adding.Role = line.Adding.Role.Union(use.Role);
            }
        }

        foreach (Part part in claim.Parts)
            part.Line.Join(part);
        return claim;
    }

    /// <summary>Removes a claim, whether or not it has been granted.</summary>
    public void Remove(Claim claim)
    {
        foreach (Part part in claim.Parts)
        {
            Line line = part.Line;
            line.Leave(part, Granted);
            if (!line.IsEmpty)
                continue;
            _lines.Remove(line.Place);
            CountLine(line.Place.Slot, -1);
        }

        claim.Parts.Clear();
    }

    private void CountLine(int slot, int change) => Volatile.Write(ref _linesInSlot[slot], _linesInSlot[slot] + change);

    internal readonly record struct Place(int Slot, ulong Hash);

    /// <summary>One call's position in the lines of its places.</summary>
    internal sealed class Claim(int footprints)
    {
        /// <summary>The owner's state for the call that waits for the claim, or null.</summary>
        public object? Waiter { get; set; }

        public bool IsGranted => WaitingParts == 0;

        public List<Part> Parts { get; } = new(Math.Min(3 * footprints, 64));

        public int WaitingParts { get; set; }
    }

    internal sealed class Part(Claim claim, Line line)
    {
        public Claim Claim => claim;

        public Line Line => line;

        public OrderRole Role { get; set; }

        /// <summary>The position among the line's waiting parts, or null if the part is granted.</summary>
        public LinkedListNode<Part>? Waiting { get; set; }
    }

    /// <summary>The claims on one place: the number of granted ones with each access, and the waiting ones in order.</summary>
    internal sealed class Line(Place place)
    {
        private Counts _granted;
        private PlaceAccess _grantedAccess;
        private int _parts;
        private LinkedList<Part>? _waiting;

        public Place Place => place;

        /// <summary>The part of the claim that is being added, which has only one in each line.</summary>
        public Part? Adding { get; set; }

        public bool IsEmpty => _parts == 0;

        public bool Admits(OrderRole role) => _waiting is not { Count: > 0 } && IsCompatible(role);

        public void Join(Part part)
        {
            Adding = null;
            _parts++;
            if (Admits(part.Role))
            {
                CountGranted(part, 1);
                return;
            }

            part.Waiting = (_waiting ??= new()).AddLast(part);
            part.Claim.WaitingParts++;
        }

        public void Leave(Part part, Queue<Claim> granted)
        {
            _parts--;
            if (part.Waiting is { } node)
                _waiting!.Remove(node);
            else
                CountGranted(part, -1);
            while (_waiting?.First?.Value is { } next && IsCompatible(next.Role))
            {
                _waiting.RemoveFirst();
                next.Waiting = null;
                CountGranted(next, 1);
                if (--next.Claim.WaitingParts == 0)
                    granted.Enqueue(next.Claim);
            }
        }

        private bool IsCompatible(OrderRole role) => !role.MustFollow(new OrderRole(_grantedAccess, PlaceAccess.None));

        private void CountGranted(Part part, int change)
        {
            _grantedAccess = PlaceAccess.None;
            for (int flag = 0; flag < OrderRole.AccessCount; flag++)
            {
                var access = (PlaceAccess)(1 << flag);
                if ((part.Role.Access & access) != 0)
                    _granted[flag] += change;
                if (_granted[flag] > 0)
                    _grantedAccess |= access;
            }
        }

        [InlineArray(OrderRole.AccessCount)]
        private struct Counts
        {
            private int _first;
        }
    }
}
