using System.Runtime.CompilerServices;
using Grid.Formats.Binary;

namespace Grid.Formats.Mutations;

/// <summary>Identifies the operation that caused a mutation. It is logged with the mutation, so every copy can detect a retry.</summary>
/// <param name="Session">The session ID that <see cref="MutationKind.OpenSession"/> assigned.</param>
/// <param name="Number">The client's operation number for the shard, starting at 1; 0 for an operation that is never retried.</param>
/// <param name="Floor">The session can discard operations below this number. At most <paramref name="Number"/>.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct MutationOrigin(int Session, long Number, long Floor)
{
    /// <summary>The maximum serialized size, including a result.</summary>
    public const int LengthMax = BufferFields.VarIntBytesMax + (3 * BufferFields.VarLongBytesMax) + 1;

    /// <summary>Whether the mutation has no origin.</summary>
    public bool IsNone => Number == 0;

    /// <summary>Writes the origin at <paramref name="position"/> and returns the position after it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal int Write(Span<byte> log, int position)
    {
        position = BufferFields.WriteVarLong(log, position, Session);
        position = BufferFields.WriteVarLong(log, position, Number);
        return BufferFields.WriteVarLong(log, position, Number - Floor);
    }

    internal static MutationOrigin Read(ref SpanReader reader)
    {
        int session = reader.ReadVarInt();
        long number = reader.ReadVarLong();
        long below = reader.ReadVarLong();
        if (number == 0 || below > number)
            throw new MalformedException($"Invalid mutation origin: operation {number}, floor {below} below it.");
        return new(session, number, number - below);
    }
}
