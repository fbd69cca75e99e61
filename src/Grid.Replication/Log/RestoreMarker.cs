using Grid.Formats.Binary;
using Grid.Formats.Following;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>Recognizes the mutations of a restore, each of which also stores the position of its link.</summary>
internal static class RestoreMarker
{
    public static bool IsIn(in Mutation mutation, ShardStore store)
    {
        for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            if (RestoreLinkName.Matches(FollowRecord.LinkOf(change.Key)) && change.Keyspace == store.Staging?.Id)
                return true;
        }

        return false;
    }
}
