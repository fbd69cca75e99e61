using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>A key, a keyspace or all keys in one <see cref="ShardPipeline.Slot"/>, and whether a call writes there.</summary>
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
    private readonly bool[] _isClaimed = new bool[slots];

    internal enum Mode : byte
    {
        ReadsWithin,
        WritesWithin,
        Reads,
        Writes,
    }

    /// <summary>The claims that had to wait and have since been granted, in that order. The caller dequeues them.</summary>
    public Queue<Claim> Granted { get; } = new();

    /// <summary>Returns whether any claim involves a pipeline.</summary>
    public bool IsClaimed(int slot) => Volatile.Read(ref _isClaimed[slot]);

    /// <summary>Returns whether a new claim would have to wait.</summary>
    public bool Blocks(ReadOnlySpan<ShardFootprint> footprints)
    {
        foreach (ShardFootprint used in footprints)
        {
            for (OperationScope scope = used.Footprint.Scope; scope <= OperationScope.Shard; scope++)
            {
                if (_lines.TryGetValue(Place.Of(used, scope), out Line? line) && !line.Admits(ModeOf(used.Footprint, scope)))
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
            Volatile.Write(ref _isClaimed[used.Slot], true);
            for (OperationScope scope = used.Footprint.Scope; scope <= OperationScope.Shard; scope++)
            {
                (Place place, Mode mode) = (Place.Of(used, scope), ModeOf(used.Footprint, scope));
                Line line = CollectionsMarshal.GetValueRefOrAddDefault(_lines, place, out _) ??= new Line(place);
                if (line.Adding is null)
                    claim.Parts.Add(line.Adding = new Part(claim, line));
                line.Adding.Mode = mode > line.Adding.Mode ? mode : line.Adding.Mode;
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
            if (line.Place.Scope == OperationScope.Shard)
                Volatile.Write(ref _isClaimed[line.Place.Slot], false);
        }

        claim.Parts.Clear();
    }

    private static Mode ModeOf(in Footprint footprint, OperationScope scope) => scope == footprint.Scope
        ? footprint.IsWrite ? Mode.Writes : Mode.Reads
        : footprint.IsWrite ? Mode.WritesWithin : Mode.ReadsWithin;

    internal readonly record struct Place(int Slot, OperationScope Scope, ulong Hash)
    {
        public static Place Of(in ShardFootprint used, OperationScope scope) => new(used.Slot, scope, used.Footprint.HashOf(scope));
    }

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

        public Mode Mode { get; set; }

        /// <summary>The position among the line's waiting parts, or null if the part is granted.</summary>
        public LinkedListNode<Part>? Waiting { get; set; }
    }

    /// <summary>The claims on one place: the number of granted ones in each mode, and the waiting ones in order.</summary>
    internal sealed class Line(Place place)
    {
        private Counts _granted;
        private LinkedList<Part>? _waiting;

        public Place Place => place;

        /// <summary>The part of the claim that is being added, which has only one in each line.</summary>
        public Part? Adding { get; set; }

        public bool IsEmpty => Admits(Mode.Writes);

        public bool Admits(Mode mode) => _waiting is not { Count: > 0 } && IsCompatible(mode);

        public void Join(Part part)
        {
            Adding = null;
            if (Admits(part.Mode))
            {
                _granted[(int)part.Mode]++;
                return;
            }

            part.Waiting = (_waiting ??= new()).AddLast(part);
            part.Claim.WaitingParts++;
        }

        public void Leave(Part part, Queue<Claim> granted)
        {
            if (part.Waiting is { } node)
                _waiting!.Remove(node);
            else
                _granted[(int)part.Mode]--;
            while (_waiting?.First?.Value is { } next && IsCompatible(next.Mode))
            {
                _waiting.RemoveFirst();
                next.Waiting = null;
                _granted[(int)next.Mode]++;
                if (--next.Claim.WaitingParts == 0)
                    granted.Enqueue(next.Claim);
            }
        }

        private bool IsCompatible(Mode mode) => !Has(Mode.Writes) && mode switch
        {
            Mode.ReadsWithin => true,
            Mode.WritesWithin => !Has(Mode.Reads),
            Mode.Reads => !Has(Mode.WritesWithin),
            _ => !Has(Mode.Reads) && !Has(Mode.ReadsWithin) && !Has(Mode.WritesWithin),
        };

        private bool Has(Mode mode) => _granted[(int)mode] > 0;

        [InlineArray(4)]
        private struct Counts
        {
            private int _first;
        }
    }
}
