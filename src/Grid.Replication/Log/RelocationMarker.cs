using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>Recognizes the mutations that move keys between shards. Their sets and deletes are not changes of the data.</summary>
internal static class RelocationMarker
{
    public static bool IsIn(in Mutation mutation, ShardStore store)
    {
        for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            if (change.Key.SequenceEqual(KeyRelocation.MarkerKey)
                && (store.Find(change.Keyspace)?.Name ?? store.FormerNameOf(change.Keyspace)) == StagingKeyspace.Name)
            {
                return true;
            }
        }

        return false;
    }
}
