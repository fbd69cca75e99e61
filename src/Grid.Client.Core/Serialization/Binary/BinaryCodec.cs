using System.Buffers;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization.Binary;

/// <summary>Writes and reads the values of one declared type in the Orleans format. Thread-safe.</summary>
internal abstract class BinaryCodec<T>
{
    /// <summary>The check of the written values, or null if the codec loses nothing.</summary>
    public virtual RoundTripCheck? Check => null;

    /// <summary>Lists the fields of some bytes for <see cref="MemberPaths"/>. It is null if the codec skips no field.</summary>
    public virtual Func<ReadOnlySpan<byte>, Dictionary<int, string>>? ListFields => null;

    /// <summary>Returns whether Orleans has a codec for another type, such as that of a part.</summary>
    public abstract bool HasCodec(Type type);

    /// <exception cref="NotSupportedException">The value cannot be written.</exception>
    public abstract void Write(T value, IBufferWriter<byte> destination);

    /// <summary>Returns false if Orleans has no codec for a part of the value. The caller then discards the written bytes.</summary>
    public abstract bool TryWrite(T value, IBufferWriter<byte> destination);

    public abstract T Read(ReadOnlySpan<byte> source);
}
