using System.Runtime.InteropServices;
using Grid.Formats.Binary;

namespace Grid.Commands.Transactions;

/// <summary>The length and the fetched ranges of one version of a large string on another shard.</summary>
internal sealed class RemoteString(int length)
{
    private const int OverheadBytesPerPart = 24;

    /// <summary>In the order of their starts. None contains another, so their ends are in order too.</summary>
    private readonly List<Part> _parts = [];

    public int Length => length;

    public long FetchedBytes { get; private set; }

    /// <summary>Returns false unless one fetched range has all of the bytes.</summary>
    public bool TryRead(int start, int end, out ReadOnlySpan<byte> bytes)
    {
        int low = 0;
        for (int high = _parts.Count; low < high;)
        {
            int middle = (low + high) >>> 1;
            (low, high) = _parts[middle].End < end ? (middle + 1, high) : (low, middle);
        }

        bool isFetched = low < _parts.Count && _parts[low].Start <= start;
        bytes = isFetched ? _parts[low].Bytes.Span.Slice(start - _parts[low].Start, end - start) : default;
        return isFetched;
    }

    /// <inheritdoc cref="RemoteEntry.Accept"/>
    public void Accept(ref SpanReader reader, byte[] reply)
    {
        for (int tag; (tag = reader.ReadVarInt()) != 0;)
        {
            int count = reader.ReadBytes().Length;
            _parts.Add(new Part(tag - 1, reply.AsMemory(reader.Position - count, count)));
            FetchedBytes += count + OverheadBytesPerPart;
        }

        Span<Part> parts = CollectionsMarshal.AsSpan(_parts);
        parts.Sort(static (left, right) => left.Start != right.Start ? left.Start.CompareTo(right.Start) : right.End.CompareTo(left.End));
        int kept = 0;
        foreach (Part part in parts)
        {
            if (kept == 0 || parts[kept - 1].End < part.End)
                parts[kept++] = part;
        }

        _parts.RemoveRange(kept, _parts.Count - kept);
    }

    private readonly record struct Part(int Start, ReadOnlyMemory<byte> Bytes)
    {
        public int End => Start + Bytes.Length;
    }
}
