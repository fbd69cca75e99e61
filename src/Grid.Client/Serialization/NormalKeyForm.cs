using System.Buffers;

namespace Grid.Client.Serialization;

/// <summary>Encodes keys as <see cref="KeyEncoding.Normalized"/>. The bytes depend only on the key. Thread-safe.</summary>
/// <remarks>This format is persisted, and never changes.</remarks>
/// <param name="serialized">The form of the type's values, which encodes the types of .NET and those that JSON cannot store.</param>
/// <param name="hasStore">Returns whether the keyspace has a backing store, whose rows have the keys of the serializer.</param>
internal sealed class NormalKeyForm<T>(Form<T> serialized, Func<bool> hasStore) : Form<T>
{
    private static readonly JsonForm<T>? Json = KeyContracts.Find<T>() is { } contract ? new JsonForm<T>(contract) : null;

    /// <summary>An empty hash tag. Without it, the text before the end of a nested object would select the shard.</summary>
    private static ReadOnlySpan<byte> JsonPrefix => "{}"u8;

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        if (hasStore())
            throw new NotSupportedException("A keyspace with a backing store cannot have KeyEncoding.Normalized.");
        KeyNormalizer<T>.TryNormalize(value, tracksReferences: Json is null, out T normal);
        if (Json is not null)
            destination.Write(JsonPrefix);
        (Json ?? serialized).Write(normal, destination);
    }

    public override T Read(ReadOnlySpan<byte> source) =>
        Json is null ? serialized.Read(source)
        : source.Length > JsonPrefix.Length && source.StartsWith(JsonPrefix) ? Json.Read(source[JsonPrefix.Length..])
        : throw new FormatException("The key is not normalized. Call MigrateKeysAsync, or remove KeyspaceOptions.KeyEncoding.");
}
