using Grid.Formats.Queries;

namespace Grid.Server.Backups;

/// <summary>The final key of a value that was moved or copied, and its changes since it was written.</summary>
internal sealed record MovedEntry(int Keyspace, byte[] Key, EntryChanges Changes);

/// <summary>Finds the final keys of moved and copied values by the place where a backup has each value.</summary>
internal sealed class MovedEntries
{
    private readonly Dictionary<(long SetAt, int Keyspace), Dictionary<byte[], List<MovedEntry>>> _bySource = [];

    public MovedEntries(ShardChanges changes)
    {
        foreach ((int keyspace, byte[] key, EntryChanges changed) in changes.All)
        {
            if (changed.MovedFrom is not { } source)
                continue;
            if (!_bySource.TryGetValue((changed.SetAt, source.Keyspace), out var byKey))
                _bySource.Add((changed.SetAt, source.Keyspace), byKey = new(ByteOrder.Instance));
            if (!byKey.TryGetValue(source.Key, out List<MovedEntry>? destinations))
                byKey.Add(source.Key, destinations = []);
            destinations.Add(new MovedEntry(keyspace, key, changed));
            HasCheckpointEntries |= changed.SetAt == EntryChanges.NotSet;
        }
    }

    /// <summary>Whether any of the values is in the checkpoint.</summary>
    public bool HasCheckpointEntries { get; }

    /// <summary>Returns the destinations of a value. Only a collection can have several.</summary>
    /// <param name="setAt">See <see cref="EntryChanges.SetAt"/>.</param>
    /// <param name="keyspace">The keyspace in which it was written.</param>
    /// <param name="key">The key under which it was written.</param>
    public IReadOnlyList<MovedEntry> Find(long setAt, int keyspace, ReadOnlySpan<byte> key) =>
        _bySource.TryGetValue((setAt, keyspace), out var byKey) && byKey.TryGetValue(key.ToArray(), out var found) ? found : [];
}
