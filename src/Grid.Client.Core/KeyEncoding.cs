namespace Grid.Client;

/// <summary>How a keyspace encodes the keys, or the members and fields, that have no built-in encoding.</summary>
/// <remarks>All clients of the keyspace must declare the same.</remarks>
public enum KeyEncoding
{
    /// <summary>
    /// A key has the bytes that it would have as a value. Equal keys can address different entries, and a change of their type can hide
    /// entries. Declare it only if the application gives each key one form.
    /// </summary>
    Serialized,

    /// <summary>
    /// Equal keys address one entry, whatever their instances, their computed properties and the host's serializers. If the keyspace
    /// already has entries, call <see cref="GridKeyExtensions.MigrateKeysAsync"/>, or a collection's <c>MigrateMembersAsync</c>.
    /// </summary>
    Normalized,
}
