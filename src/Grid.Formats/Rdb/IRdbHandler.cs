using Grid.Formats.Aof;

namespace Grid.Formats.Rdb;

/// <summary>
/// Receives the contents of an RDB file from an <see cref="RdbReader"/>, in file order. Spans are valid only during the call.
/// </summary>
/// <remarks>The checksum is at the end of the file. If an error occurs before <see cref="OnEnd"/>, discard everything received.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IRdbHandler
{
    /// <summary>Receives the format version: 1 to 17 for Redis, or 80 and later for Valkey.</summary>
    void OnHeader(int version, bool isValkey)
    {
    }

    /// <summary>Receives an AUX field, which can appear anywhere between keys. Ignore unknown fields.</summary>
    void OnAux(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
    }

    /// <summary>Selects the database of the following keys. The initial database is 0.</summary>
    void OnSelectDb(int database);

    /// <summary>Receives a hint of how many keys, and how many keys with an expiry, the database holds.</summary>
    void OnResizeDb(ulong keys, ulong keysWithExpiry)
    {
    }

    /// <summary>Receives a string key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The decoded value.</param>
    /// <param name="expiryUnixMs">The expiry in Unix milliseconds, possibly in the past, or null for none.</param>
    void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs);

    /// <summary>Reports a skipped element that is not a string key.</summary>
    /// <param name="typeName">"list", "set", "zset", "hash", "stream", "array", "bitmap", "module NAME", "function", "slot-import" and others.</param>
    /// <param name="key">The key, or empty for an element without a key.</param>
    void OnSkipped(string typeName, ReadOnlySpan<byte> key);

    /// <summary>
    /// Reports a string key that was skipped because the key or value is too long. Called only with
    /// <see cref="RdbReaderOptions.PassOverTooLong"/>.
    /// </summary>
    /// <param name="key">The key, or its first bytes if the key itself is too long.</param>
    /// <param name="keyLength">The key's length in bytes.</param>
    /// <param name="valueLength">The value's length in bytes, or 0 if the key is too long.</param>
    void OnTooLong(ReadOnlySpan<byte> key, ulong keyLength, ulong valueLength)
    {
    }

    /// <summary>
    /// Receives a command that a Valkey server executed while writing the file. It modifies data reported earlier and is valid only during
    /// the call.
    /// </summary>
    void OnCommand(LoggedCommand command)
    {
    }

    /// <summary>Signals the end of the file, after the checksum is verified.</summary>
    void OnEnd()
    {
    }
}
