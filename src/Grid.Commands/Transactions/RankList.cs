using System.Runtime.InteropServices;
using Grid.Formats.Buffers;

namespace Grid.Commands.Transactions;

/// <summary>A list of ranks in pooled memory, so that a command on many items allocates no more than one on few.</summary>
/// <remarks>Not thread-safe. Adding a rank invalidates the spans and enumerators.</remarks>
internal sealed class RankList
{
    private readonly ReusableBuffer _bytes = new();

    public int Count { get; private set; }

    public Span<long> Span => MemoryMarshal.Cast<byte, long>(_bytes.Buffer.WritableSpan);

    public ref long this[int index] => ref Span[index];

    public Span<long>.Enumerator GetEnumerator() => Span.GetEnumerator();

    public void Add(long rank)
    {
        PooledBuffer bytes = _bytes.Buffer;
        MemoryMarshal.Write(bytes.GetSpan(sizeof(long)), in rank);
        bytes.Advance(sizeof(long));
        Count++;
    }

    /// <summary>Removes all ranks, and gives back the memory of a long list.</summary>
    public void Clear()
    {
        _bytes.Clear();
        Count = 0;
    }
}
