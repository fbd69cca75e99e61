using Grid.Formats.Queries;

namespace Grid.Client.Keyspaces;

/// <summary>Reads and changes the index definitions that the cluster stores.</summary>
internal interface IIndexStore
{
    ValueTask<IndexDefinition[]> GetIndexesAsync(string keyspace, CancellationToken cancellation);

    /// <summary>Creates or replaces the index with a name, or drops it if <paramref name="definition"/> is null.</summary>
    /// <returns>Whether anything changed.</returns>
    /// <exception cref="GridException">The change was rejected, or its outcome is unknown.</exception>
    ValueTask<bool> SetIndexAsync(string keyspace, string name, IndexDefinition? definition, CancellationToken cancellation);

    /// <summary>Like <see cref="SetIndexAsync"/>, even if the index is estimated not to fit in memory.</summary>
    ValueTask<bool> ForceIndexAsync(string keyspace, IndexDefinition definition, CancellationToken cancellation) =>
        SetIndexAsync(keyspace, definition.Name, definition, cancellation);

    /// <summary>Returns the ID of a unique index once every silo checks writes against it.</summary>
    /// <exception cref="GridException">The index cannot be verified now.</exception>
    ValueTask<long> BeginVerificationAsync(string keyspace, string name, CancellationToken cancellation);

    /// <summary>Marks a unique index as verified, or makes it a plain index, if it is unverified and still has the ID.</summary>
    /// <exception cref="GridException">The outcome is unknown.</exception>
    ValueTask EndVerificationAsync(string keyspace, string name, long id, bool isVerified, CancellationToken cancellation);
}
