using Grid.Formats.Collections;

namespace Grid.Formats.Snapshots;

/// <summary>
/// Receives the contents of a snapshot from a <see cref="SnapshotReader"/>, in order. Spans are valid only during the call.
/// </summary>
/// <remarks>If an error occurs before <see cref="OnEnd"/>, discard everything received.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ISnapshotHandler
{
    /// <summary>Receives the metadata. Called once, before any other method.</summary>
    void OnMetadata(SnapshotMetadata metadata);

    /// <summary>Selects the keyspace of the following entries. A keyspace can occur more than once.</summary>
    void OnKeyspace(int database, string name);

    /// <summary>Receives the approximate size of the keyspace. The hint is untrusted; validate it before allocating.</summary>
    void OnSizeHint(ulong entries, ulong expiring)
    {
    }

    /// <summary>Receives an entry. <paramref name="expiryUnixMs"/> is in Unix milliseconds, or 0 for no expiry.</summary>
    void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs);

    /// <summary>Receives the next piece of a collection, whose items have been validated. A piece carries its own version.</summary>
    /// <exception cref="NotSupportedException">The handler does not implement this method.</exception>
    void OnCollection(in CollectionPiece piece) => throw new NotSupportedException($"{GetType().Name} does not accept collections.");

    /// <summary>Receives the versions of the strings since the previous call, in order. There are at most 65,536.</summary>
    void OnVersions(ReadOnlySpan<ulong> versions);

    /// <summary>Receives a custom field; see <see cref="SnapshotWriter.WriteExtra"/>.</summary>
    void OnExtra(string name, ReadOnlySpan<byte> value);

    /// <summary>Signals the end of the snapshot, after its totals and checksums are verified.</summary>
    void OnEnd(SnapshotTotals totals);
}
