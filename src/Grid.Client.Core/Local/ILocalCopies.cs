using System.Buffers;

namespace Grid.Client.Local;

/// <summary>The shard copies on the silo that hosts this client. An external client has none.</summary>
internal interface ILocalCopies
{
    /// <summary>Looks up an entry in the local copy of its shard. Thread-safe and non-blocking.</summary>
    /// <param name="keyspace">The keyspace's name.</param>
    /// <param name="key">The key.</param>
    /// <param name="maxStalenessMs">The maximum staleness of the copy.</param>
    /// <param name="value">Receives the value if the entry exists, or null to skip the value.</param>
    /// <param name="entry">The result of the lookup.</param>
    /// <returns>False if the caller must use the primary, because the copy is missing or too stale or the data is uncommitted.</returns>
    bool TryRead(string keyspace, ReadOnlySpan<byte> key, long maxStalenessMs, IBufferWriter<byte>? value, out LocalEntry entry);
}

/// <summary>The result of a lookup in a local copy.</summary>
/// <param name="Found">Whether the entry exists.</param>
/// <param name="Version">The entry's version.</param>
/// <param name="ExpiryUnixMs">The expiry time, or 0 if the entry does not expire.</param>
/// <param name="Shard">The shard.</param>
internal readonly record struct LocalEntry(bool Found, ulong Version, long ExpiryUnixMs, int Shard);
