using System.Buffers;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>An object that a JSON serializer has written.</summary>
/// <param name="Value">The object.</param>
/// <param name="Contract">The type whose members were written.</param>
/// <param name="End">The offset of its end in the output of a <see cref="JsonForm{T}"/>, and otherwise 0.</param>
internal readonly record struct WrittenObject(object Value, Type Contract, int End);

/// <summary>Records the objects that this thread serializes until it is disposed. Recordings can be nested.</summary>
/// <remarks>Only the serializer sees the elements of a lazy sequence, which must not be enumerated twice.</remarks>
internal readonly ref struct WrittenObjects
{
    private const int MinCapacity = 256;

    /// <summary>A larger array returns to the pool after each use.</summary>
    private const int MaxKeptCapacity = 4096;

    [ThreadStatic]
    private static WrittenObject[]? _objects;

    [ThreadStatic]
    private static int _count;

    [ThreadStatic]
    private static int _depth;

    private readonly int _start;

    private WrittenObjects(int start) => _start = start;

    /// <summary>The objects, each after its parts.</summary>
    public ReadOnlySpan<WrittenObject> All => _objects.AsSpan(_start.._count);

    public static WrittenObjects Record()
    {
        _depth++;
        return new(_count);
    }

    public static void Add(WrittenObject written)
    {
        if (_depth == 0)
            return;
        if (_count == (_objects?.Length ?? 0))
            Grow();
        _objects![_count++] = written;
    }

    /// <summary>Returns the objects by position. The first wins, because a converter's other output has the same offset.</summary>
    public Dictionary<(int End, Type Contract), object> ByPosition()
    {
        Dictionary<(int, Type), object> objects = [];
        foreach (WrittenObject written in All)
            objects.TryAdd((written.End, written.Contract), written.Value);
        return objects;
    }

    public void Dispose()
    {
        if (--_depth > 0 || _start > 0)
            return;
        _objects.AsSpan(0, _count).Clear();
        _count = 0;
        if (_objects is { Length: > MaxKeptCapacity } large)
        {
            _objects = null;
            ArrayPool<WrittenObject>.Shared.Return(large);
        }
    }

    private static void Grow()
    {
        WrittenObject[]? full = _objects;
        _objects = ArrayPool<WrittenObject>.Shared.Rent(Math.Max(2 * _count, MinCapacity));
        if (full is null)
            return;
        full.CopyTo(_objects, 0);
        ArrayPool<WrittenObject>.Shared.Return(full, clearArray: true);
    }
}
