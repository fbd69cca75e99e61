using Grid.Client;
using Grid.Formats.Queries;

namespace Grid.Silo.Keyspaces;

/// <summary>Pure functions that validate and apply changes to index definitions.</summary>
internal static class IndexRules
{
    private const int MaxIndexedKeyspaces = 256;
    private const int MaxDefinitionBytes = 16 << 10;

    /// <summary>Returns the settings after an index is created or replaced, or dropped if its definition is null. Null means no change.</summary>
    /// <remarks>An index that becomes unique starts unverified. A plain definition never removes the constraint.</remarks>
    /// <exception cref="GridException">The change is rejected.</exception>
    public static KeyspacesState? Change(KeyspacesState state, string keyspace, string name, IndexDefinition? definition)
    {
        Dictionary<string, IndexDefinition[]> all = Decode(state);
        IndexDefinition[] current = all.GetValueOrDefault(keyspace, []);
        IndexDefinition? existing = Array.Find(current, index => index.Name == name);
        IndexDefinition[] others = [.. current.Where(index => index.Name != name)];
        string? problem = definition switch
        {
            null => null,
            _ when definition.Name != name || definition.Encode().Length > MaxDefinitionBytes => "the index definition is invalid or too large",
            _ when existing?.Unique is not null && !existing.Equals(definition) && !KeepsConstraint(definition, existing) =>
                $"the unique index '{name}' reads its members by other rules, such as another type. " +
                "To replace it, drop it first",
            { Unique: not null } when state.Routing?.HasStore(keyspace) is true =>
                "the keyspace has a backing store, and a unique index cannot cover the rows that are not in memory. Use a constraint there",
            { Unique: not null } when state.Routing?.Frozen.Contains(keyspace) is true && existing?.Unique is null =>
                "the keyspace is changing its routing. Try again",
            _ when others.Length >= IndexDefinition.MaxPerKeyspace => $"a keyspace can have at most {IndexDefinition.MaxPerKeyspace} indexes",
            _ when current.Length == 0 && all.Count >= MaxIndexedKeyspaces => $"at most {MaxIndexedKeyspaces} keyspaces can have indexes",
            _ => null,
        };
        if (problem is not null)
            throw Rejection(keyspace, problem);
        if (Equals(existing, definition) && (definition?.Unique is null || existing!.Unique is not null))
            return null;
        KeyspacesState next = state.Next();
        if (definition?.Unique is not null)
            definition = definition with { Unique = new Uniqueness(next.Version) };
        next.Indexes = Encode(state, keyspace, definition is null ? others : [.. others, definition]);
        return next;
    }

    /// <summary>Returns a stored unique index whose entries can now be verified.</summary>
    /// <exception cref="GridException">There is no such index, or a link can still write duplicates.</exception>
    public static IndexDefinition FindVerifiable(KeyspacesState state, string keyspace, string name)
    {
        if (state.LinkOf(keyspace) is { } link)
        {
            throw new GridException(
                $"The unique index '{name}' of keyspace '{keyspace}' cannot be verified while link '{link.Name}' follows another system " +
                "into the keyspace. It checks all writes from the promotion on. Create it again then, which verifies the copied entries.")
            { Keyspace = keyspace };
        }

        return Array.Find(Decode(state).GetValueOrDefault(keyspace, []), index => index.Name == name && index.Unique is not null)
            ?? throw Rejection(keyspace, $"the unique index '{name}' was dropped while it was being created. 'grid doctor' reports it " +
                "if a silo had no memory for it");
    }

    /// <summary>Returns the settings after a verification has ended, or null if the index is verified or no longer has the ID.</summary>
    /// <param name="state">The settings.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="name">The index's name.</param>
    /// <param name="id">The ID that the index had during the verification.</param>
    /// <param name="isVerified">Whether the entries satisfy the index. Otherwise it becomes a plain index.</param>
    public static KeyspacesState? Conclude(KeyspacesState state, string keyspace, string name, long id, bool isVerified)
    {
        IndexDefinition[] indexes = Decode(state).GetValueOrDefault(keyspace, []);
        int position = Array.FindIndex(indexes, index => index.Name == name && index.Unique == new Uniqueness(id));
        if (position < 0)
            return null;
        indexes[position] = indexes[position] with { Unique = isVerified ? new Uniqueness(id, IsVerified: true) : null };
        KeyspacesState next = state.Next();
        next.Indexes = Encode(state, keyspace, indexes);
        return next;
    }

    /// <summary>
    /// Revokes the verification of the unique indexes whose keyspaces begin to follow, because a link's writes are not checked.
    /// </summary>
    /// <param name="previous">The settings before a change of links.</param>
    /// <param name="next">The settings after it, which this method changes.</param>
    public static void RevokeForNewLinks(KeyspacesState previous, KeyspacesState next)
    {
        foreach ((string keyspace, IndexDefinition[] indexes) in Decode(previous))
        {
            if (previous.LinkOf(keyspace) is not null || next.LinkOf(keyspace) is null)
                continue;
            Uniqueness unverified = new(next.Version);
            next.Indexes =
                Encode(next, keyspace, [.. indexes.Select(index => index.Unique is null ? index : index with { Unique = unverified })]);
        }
    }

    /// <summary>Returns the stored definitions by keyspace name.</summary>
    public static Dictionary<string, IndexDefinition[]> Decode(KeyspacesState state) => (state.Indexes ?? []).ToDictionary(
        static pair => pair.Key,
        static pair => pair.Value.Select(static text => IndexDefinition.Decode(Convert.FromBase64String(text))).ToArray(),
        StringComparer.Ordinal);

    /// <summary>Returns whether a unique index only learns other values of its members, such as new names of an enum.</summary>
    private static bool KeepsConstraint(IndexDefinition definition, IndexDefinition existing) =>
        definition.Unique is not null && definition.HasSameMembersAs(existing);

    private static GridException Rejection(string keyspace, string problem) =>
        new($"The indexes of keyspace '{keyspace}' were not changed: {problem}.") { Keyspace = keyspace };

    /// <summary>Returns the stored form of all definitions, with new ones for one keyspace.</summary>
    private static Dictionary<string, List<string>> Encode(KeyspacesState state, string keyspace, IndexDefinition[] indexes)
    {
        Dictionary<string, List<string>> all = new(state.Indexes ?? [], StringComparer.Ordinal)
        {
            [keyspace] = [.. indexes.Select(static index => Convert.ToBase64String(index.Encode()))],
        };
        if (indexes.Length == 0)
            all.Remove(keyspace);
        return all;
    }
}
