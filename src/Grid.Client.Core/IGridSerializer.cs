using System.Buffers;

namespace Grid.Client;

/// <summary>Serializes the keys and values of typed keyspaces whose types have no built-in encoding.</summary>
/// <remarks>
/// Implementations must be thread-safe. A key's bytes determine its identity and its shard, so equal keys must always serialize to the same
/// bytes.
/// </remarks>
public interface IGridSerializer
{
    /// <summary>Appends the bytes of <paramref name="value"/> to <paramref name="destination"/>.</summary>
    void Serialize<T>(T value, IBufferWriter<byte> destination);

    /// <summary>Deserializes a value from <paramref name="source"/>, which is valid only during the call.</summary>
    T Deserialize<T>(ReadOnlySpan<byte> source);
}
