using System.Buffers;
using System.Collections.Concurrent;
using Grid.Client.Serialization.Binary;

namespace Grid.Client.Serialization;

/// <summary>
/// The default serializer. Uses the Orleans format for the types for which Orleans has a codec, and JSON for all others, so that a plain
/// class or record needs no attributes. It reads either format where the type allows. Thread-safe.
/// </summary>
/// <remarks>
/// Orleans output starts with a byte whose low three bits (the field id delta) are 0. A JSON object, array or <c>null</c> never does, and
/// other JSON values are written after a line feed, which JSON ignores. The first byte therefore identifies the format, and JSON values
/// remain readable by other programs.
/// </remarks>
internal class DefaultGridSerializer : IGridSerializer
{
    private readonly ConcurrentDictionary<Type, object> _forms = new();

    /// <summary>The serializer that has the encodings which this one does not replace, or null.</summary>
    private DefaultGridSerializer? _base;

    /// <summary>The contracts of the keyspaces that have one.</summary>
    public KeyspaceContract[] Contracts { get; set; } = [];

    /// <summary>Returns the serializer for a keyspace that has none of its own, given that of the client.</summary>
    public static IGridSerializer ForKeyspace(IGridSerializer client, string keyspace)
    {
        if (client is not DefaultGridSerializer own)
            return client;
        foreach (KeyspaceContract contract in own.Contracts)
        {
            if (contract.Keyspace == keyspace)
                return contract.Adapt(own);
        }

        return client;
    }

    /// <summary>Returns whether the bytes start like Orleans serializer output.</summary>
    public static bool IsOrleans(ReadOnlySpan<byte> source) => !source.IsEmpty && (source[0] & 0b111) == 0;

    /// <summary>Returns the cached encoding for a type.</summary>
    public Form<T> FormOf<T>() => _base is not null && !_forms.ContainsKey(typeof(T))
        ? _base.FormOf<T>()
        : (Form<T>)_forms.GetOrAdd(typeof(T), static (_, own) => own.CreateForm<T>(), this);

    /// <summary>Returns a serializer that has another encoding for one type.</summary>
    public DefaultGridSerializer With<T>(Form<T> form) => new() { _base = this, _forms = { [typeof(T)] = form } };

    public void Serialize<T>(T value, IBufferWriter<byte> destination) => FormOf<T>().WriteExact(value, destination);

    public T Deserialize<T>(ReadOnlySpan<byte> source) => FormOf<T>().Read(source);

    /// <summary>Returns the codec of a type, or null if Orleans has none. Grid.Client overrides it to return Orleans' own codecs.</summary>
    /// <exception cref="NotSupportedException">The type has a codec only in Grid.Client.</exception>
    protected virtual BinaryCodec<T>? FindCodec<T>() => BuiltInCodec<T>.Find();

    private Form<T> CreateForm<T>() => FindCodec<T>() is { } codec ? new CodecForm<T>(codec) : new JsonForm<T>();
}
