using Grid.Formats.Mutations;
using Grid.Formats.Queries;
using Grid.Storage.Collections;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Storage;

/// <summary>The state that all collections of the store share.</summary>
public sealed partial class ShardStore
{
    private readonly TreeEditor _treeEditor;
    private OpenCollection? _mutatedCollection;

    internal NodeHeap Nodes { get; }

    /// <summary>
    /// The number of completed steps of a compound mutation that ran out of memory, or 0. No snapshot can begin until it is finished.
    /// </summary>
    internal int UnfinishedSteps { get; set; }

    /// <summary>The <see cref="StagingKeyspace"/>, or null. <see cref="Keyspaces"/> and <see cref="Entries"/> leave it out.</summary>
    internal Keyspace? Staging => Find(StagingKeyspace.Name);

    internal ValueMover Mover { get; }

    /// <summary>Creates a working copy for reading collections and for drafts.</summary>
    internal OpenCollection CreateOpenCollection() => new(Nodes, _treeEditor);

    /// <summary>A working copy for reading the hashes that a query visits.</summary>
    internal OpenCollection ScannedCollection => field ??= CreateOpenCollection();

    internal SecondaryIndex CreateIndex(IndexDefinition definition) => new(definition, Nodes, _treeEditor);

    /// <summary>Makes the following changes to trees part of a mutation, and returns the store's working copy.</summary>
    internal OpenCollection BeginCollectionMutation(ulong version)
    {
        ulong firstPrivateVersion = 0;
        foreach (ShardSnapshot snapshot in _snapshots)
            firstPrivateVersion = Math.Max(firstPrivateVersion, snapshot.BaseVersion + 1);
        Nodes.BeginMutation(version, firstPrivateVersion);
        return _mutatedCollection ??= CreateOpenCollection();
    }

    /// <summary>
    /// Keeps contents until the active snapshots end. They are receiving a tree that those snapshots may still read under its old key.
    /// </summary>
    internal void RetainForSnapshots(KeyspaceContents contents)
    {
        foreach (ShardSnapshot snapshot in _snapshots)
            snapshot.Retain(contents);
    }

    /// <returns>Whether more nodes can be freed now.</returns>
    private bool ReclaimNodes(int maxNodes)
    {
        ulong oldestBase = ulong.MaxValue;
        foreach (ShardSnapshot snapshot in _snapshots)
            oldestBase = Math.Min(oldestBase, snapshot.BaseVersion);
        return Nodes.Reclaim(maxNodes, oldestBase);
    }
}
