using Grid.Formats.Queries;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Storage;

/// <summary>Secondary indexes. Each copy derives its own from its entries; they are neither logged nor part of a snapshot.</summary>
public sealed partial class Keyspace
{
    private IndexSet? _indexes;

    /// <summary>The indexes, including those that are still being built.</summary>
    internal SecondaryIndex[] Indexes => _indexes?.All ?? [];

    /// <summary>The memory of the trees of collections and indexes.</summary>
    internal long TreeBytes => (_contents?.TreeBytes ?? 0) + SecondaryIndexBytes;

    private long SecondaryIndexBytes => _indexes?.Bytes ?? 0;

    /// <summary>Keeps the indexes that are listed, drops the others, and adds new ones for <see cref="BuildIndexes"/> to fill.</summary>
    /// <remarks>Do not call this while the store is loading a snapshot.</remarks>
    internal void SetIndexes(IReadOnlyList<IndexDefinition> definitions)
    {
        if (!HasIndexes(definitions))
            ReplaceIndexes(definitions);
    }

    /// <inheritdoc cref="IndexSet.Build"/>
    internal bool BuildIndexes(int maxEntries) => _indexes?.Build(maxEntries) ?? false;

    /// <summary>Compares without allocating, because each slice of a build checks every keyspace.</summary>
    private bool HasIndexes(IReadOnlyList<IndexDefinition> definitions)
    {
        SecondaryIndex[] indexes = Indexes;
        bool areEqual = indexes.Length == definitions.Count;
        for (int i = 0; areEqual && i < indexes.Length; i++)
            areEqual = indexes[i].Definition.Equals(definitions[i]);
        return areEqual;
    }

    private void ReplaceIndexes(IReadOnlyList<IndexDefinition> definitions)
    {
        SecondaryIndex[] old = Indexes;
        SecondaryIndex[] indexes =
        [
            .. definitions.Select(wanted => Array.Find(old, index => index.Definition.Equals(wanted)) ?? _store.CreateIndex(wanted)),
        ];
        foreach (SecondaryIndex dropped in old.Except(indexes))
            dropped.Reset(isReady: false);
        _indexes = indexes.Length == 0 ? null : new IndexSet(this, _store.CreateOpenCollection(), indexes);
    }
}
