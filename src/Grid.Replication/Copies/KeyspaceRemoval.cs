using Grid.Formats.Mutations;

namespace Grid.Replication.Copies;

/// <summary>Encodes the removal of an empty keyspace as a delete of the empty key, which no entry can have.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class KeyspaceRemoval
{
    /// <summary>Writes the mutation and returns its length.</summary>
    public static int Write(Span<byte> log, int keyspace) => Mutation.WriteDelete(log, keyspace, []);

    /// <summary>Returns whether <paramref name="mutation"/> removes a keyspace.</summary>
    public static bool Is(in Mutation mutation) => mutation.Kind == MutationKind.Delete && mutation.Key.IsEmpty;
}
