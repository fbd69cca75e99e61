using Grid.Formats.Collections;

namespace Grid.Storage;

/// <summary>Receives the entries of a scan. It must not mutate the store that calls it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IEntrySink
{
    /// <summary>Receives an entry. The spans are valid only during the call.</summary>
    void OnEntry(ReadOnlySpan<byte> key, in EntryView entry);
}

/// <summary>Receives expired keys. It must not mutate the store that calls it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IExpiredSink
{
    /// <summary>Receives an expired entry. The span is valid only during the call.</summary>
    /// <returns>False to stop the walk, for example because a batch is full. The next walk resumes from here.</returns>
    bool OnExpired(Keyspace keyspace, ReadOnlySpan<byte> key, ulong version);

    /// <summary>Receives a hash of which some fields have expired, but not all. The span is valid only during the call.</summary>
    void OnFieldsExpired(Keyspace keyspace, ReadOnlySpan<byte> key)
    {
    }

    /// <summary>Returns whether the walk leaves out a keyspace.</summary>
    internal bool Skips(Keyspace keyspace) => false;
}

/// <summary>Receives the contents of a snapshot in hash order. It must not mutate the store that calls it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ISnapshotSink
{
    /// <summary>Selects the keyspace of the following entries. It is also called for empty keyspaces.</summary>
    void OnKeyspace(int id, string name);

    /// <summary>Receives a string entry as of the snapshot, even if it has expired. The spans are valid only during the call.</summary>
    /// <param name="key">The key's bytes.</param>
    /// <param name="value">The value's bytes.</param>
    /// <param name="expiryUnixMs">Unix milliseconds; 0 = none.</param>
    /// <param name="version">The version, at most the snapshot's base.</param>
    void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version);

    /// <summary>Receives the next piece of a collection as of the snapshot. The spans are valid only during the call.</summary>
    /// <exception cref="NotSupportedException">The sink does not implement this method.</exception>
    void OnCollection(in CollectionPiece piece) => throw new NotSupportedException($"{GetType().Name} does not accept collections.");
}
