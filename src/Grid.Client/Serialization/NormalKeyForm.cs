using System.Buffers;
using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.Serialization;

/// <summary>Encodes keys as <see cref="KeyEncoding.Normalized"/>. The bytes depend only on the key. Thread-safe.</summary>
/// <remarks>This format is persisted, and never changes.</remarks>
/// <param name="serialized">The form of the type's values, which encodes the types of .NET and those that JSON cannot store.</param>
/// <param name="hasStore">Returns whether the keyspace has a backing store, whose rows have the keys of the serializer.</param>
internal sealed class NormalKeyForm<T>(Form<T> serialized, Func<bool> hasStore) : Form<T>
{
    private static readonly JsonTypeInfo<T>? Contract = KeyContracts.Find<T>();
    private static readonly JsonForm<T>? Json = Contract is null ? null : new JsonForm<T>(Contract);

    /// <summary>The JSON form refuses them too, but its message suggests an Orleans codec, which normalized keys don't use.</summary>
    private static readonly bool RefusesDerivedTypes =
        !typeof(T).IsSealed && Contract is { Kind: JsonTypeInfoKind.Object, PolymorphismOptions: null };

    private volatile bool _isVerified = !KeyContracts.HasCustomPart(typeof(T));

    /// <summary>An empty hash tag. Without it, the text before the end of a nested object would select the shard.</summary>
    private static ReadOnlySpan<byte> JsonPrefix => "{}"u8;

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        if (hasStore())
            throw new NotSupportedException("A keyspace with a backing store cannot have KeyEncoding.Normalized.");
        if (value is null)
            throw new ArgumentNullException(nameof(value), "A key cannot be null.");
        WriteNormal(KeyNormalizer<T>.Normalize(value, tracksReferences: Json is null), destination);
    }

    public override T Read(ReadOnlySpan<byte> source) =>
        Json is null ? serialized.Read(source)
        : source.Length > JsonPrefix.Length && source.StartsWith(JsonPrefix) ? Json.Read(source[JsonPrefix.Length..])
        : throw new FormatException("The key is not normalized. Call MigrateKeysAsync, or remove KeyspaceOptions.KeyEncoding.");

    private void WriteNormal(T key, IBufferWriter<byte> destination)
    {
        if (Json is null)
        {
            if (!_isVerified)
                Verify(key);
            serialized.Write(key, destination);
            return;
        }

        if (RefusesDerivedTypes)
            KeyContracts.RequireType(key!, typeof(T));
        destination.Write(JsonPrefix);
        Json.Write(key, destination);
    }

    /// <summary>A member that neither format stores would otherwise switch a key from JSON to its codec, and hide its entries.</summary>
    private void Verify(T key)
    {
        byte[] bytes = serialized.Encode(key);
        KeyContracts.RequireEqualCopy(key!, () => serialized.Read(bytes));
        _isVerified = true;
    }
}
