namespace Grid.Client;

/// <summary>How a keyspace encodes the keys whose type has no built-in encoding. All of its clients must use the same.</summary>
public enum KeyEncoding
{
    /// <summary>
    /// A key has the bytes that it would have as a value. Equal keys can address different entries, and a change of their type can hide
    /// entries. This is the only encoding of clients before version 0.7.0.
    /// </summary>
    Serialized,

    /// <summary>
    /// Equal keys address one entry, whatever their instances, their computed properties and the host's serializers. If the keyspace
    /// already has entries, call <see cref="GridKeyExtensions.MigrateKeysAsync"/>.
    /// </summary>
    Normalized,
}
