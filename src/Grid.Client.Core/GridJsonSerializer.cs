using System.Buffers;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <summary>Serializes values as the JSON that Grid stores for plain classes and records, even if they have an Orleans codec.</summary>
/// <remarks>
/// Thread-safe. Strings, byte arrays, integers and GUIDs keep their built-in encodings. A value that would not be read back as it is throws
/// <see cref="NotSupportedException"/> when it is serialized.
/// </remarks>
public sealed class GridJsonSerializer : IGridSerializer
{
    private GridJsonSerializer()
    {
    }

    /// <summary>Gets the shared instance.</summary>
    public static GridJsonSerializer Instance { get; } = new();

    /// <inheritdoc/>
    public void Serialize<T>(T value, IBufferWriter<byte> destination) => FormOf<T>().WriteExact(value, destination);

    /// <inheritdoc/>
    public T Deserialize<T>(ReadOnlySpan<byte> source) => FormOf<T>().Read(source);

    private static Form<T> FormOf<T>() => Form<T>.BuiltIn ?? JsonForm<T>.Shared;
}
