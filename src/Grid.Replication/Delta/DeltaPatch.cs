using Grid.Replication.Comparison;
using Grid.Storage;

namespace Grid.Replication.Delta;

/// <summary>The changes that make an outdated store equal to a source. They are collected completely before the first one is applied.</summary>
internal sealed class DeltaPatch(EntryHasher hasher)
{
    /// <summary>All keyspaces of the source.</summary>
    public List<KeyspacePatch> Keyspaces { get; } = [];

    /// <summary>The number of entries that are added or changed.</summary>
    public long Written => Keyspaces.Sum(static keyspace => keyspace.Written);

    /// <summary>The number of entries that are deleted, except with their whole keyspace.</summary>
    public long Deleted => Keyspaces.Sum(static keyspace => keyspace.Deleted);

    /// <summary>The memory of the deleted keys.</summary>
    public long DeletionBytes => Keyspaces.Sum(static keyspace => keyspace.DeletionBytes);

    /// <summary>
    /// Returns the short steps that apply the patch and verify the result. Until the last one has succeeded, the store is inconsistent
    /// and must not be read.
    /// </summary>
    /// <param name="store">The store that was compared. It must have no active snapshot.</param>
    /// <param name="version">The version of the source's last mutation.</param>
    /// <exception cref="DeltaException">The result does not match the source.</exception>
    public IEnumerable<bool> Apply(ShardStore store, ulong version)
    {
        // A rolled-back history can have given an ID or a name to another keyspace.
        Dictionary<(int, string), long> entries = Keyspaces.ToDictionary(static keyspace => (keyspace.Id, keyspace.Name), static keyspace => keyspace.Entries);
        foreach (Keyspace keyspace in store.KeyspaceList.ToArray())
        {
            bool remains = entries.TryGetValue((keyspace.Id, keyspace.Name), out long count);
            if (count == 0)
                keyspace.Clear(version);
            if (!remains)
                store.Remove(keyspace.Id);
        }

        EntryPatcher patcher = new(store, hasher, version);
        foreach (KeyspacePatch patch in Keyspaces)
        {
            foreach (bool step in patch.Apply(store.GetOrCreate(patch.Id, patch.Name), patcher))
                yield return step;
        }
    }
}
