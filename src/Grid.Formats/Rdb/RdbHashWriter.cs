using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>How an RDB value holds the expiry of hash fields. Neither server reads the other's encoding.</summary>
internal enum FieldExpiryEncoding
{
    /// <summary>For Redis 7.4 and later.</summary>
    Redis,

    /// <summary>For Valkey 9 and later.</summary>
    Valkey,

    /// <summary>The expiry is left out, so the fields no longer expire.</summary>
    None,
}

/// <summary>The settings for writing the expiry of hash fields.</summary>
/// <param name="Encoding">The encoding.</param>
/// <param name="NowMs">The time on the items' clock. Fields that have expired by then are left out.</param>
/// <param name="WallAheadMs">How far the wall clock is ahead of that clock.</param>
internal readonly record struct FieldExpirySettings(FieldExpiryEncoding Encoding, long NowMs, long WallAheadMs = 0);

/// <summary>Writes one hash in the <see cref="ExpiringHashLayout"/> as an RDB type and value, one item at a time.</summary>
/// <remarks>The time items come first, and determine the type and the length. A hash without a live field is not written.</remarks>
/// <param name="rdb">The destination.</param>
/// <param name="totalItems">The number of stored items.</param>
/// <param name="settings">The settings.</param>
/// <param name="key">The key and expiry to write with the type, or null for a DUMP payload.</param>
internal sealed class RdbHashWriter(RdbWriter rdb, long totalItems, FieldExpirySettings settings, (byte[] Name, long ExpiryUnixMs)? key)
{
    /// <summary>The latest expiry that Redis accepts, which is in the year 4199.</summary>
    private const long MaxRedisExpiry = (1L << 46) - 1;

    private long _liveFields = totalItems;
    private long _earliest;
    private byte _type;

    /// <summary>Whether a field has been written.</summary>
    public bool HasBegun => _type != 0;

    /// <summary>Whether a live field has an expiry.</summary>
    public bool HasExpiries => _earliest != 0;

    public void Add(Item item)
    {
        bool hasExpired = ExpiringHashLayout.HasExpired(item, settings.NowMs);
        long expiry = ExpiringHashLayout.Shift(ExpiringHashLayout.ExpiryOf(item), settings.WallAheadMs);
        expiry = settings.Encoding == FieldExpiryEncoding.Redis ? Math.Min(expiry, MaxRedisExpiry) : expiry;
        if (ExpiringHashLayout.IsTimeItem(item))
        {
            _liveFields -= hasExpired ? 2 : 1;
            _earliest = hasExpired || HasExpiries ? _earliest : expiry;
        }
        else if (!hasExpired)
        {
            WriteField(ExpiringHashLayout.ToPlain(item), expiry);
        }
    }

    private void WriteField(Item field, long expiry)
    {
        if (!HasBegun)
            Begin();
        if (_type == RdbFormat.RedisExpiringHashType)
            rdb.WriteLength(expiry == 0 ? 0 : (ulong)(expiry - _earliest + 1));
        rdb.WriteString(field.Key);
        rdb.WriteString(field.Value);
        if (_type == RdbFormat.ValkeyExpiringHashType)
            rdb.WriteInt64(expiry == 0 ? -1 : expiry);
    }

    private void Begin()
    {
        _type = (HasExpiries ? settings.Encoding : FieldExpiryEncoding.None) switch
        {
            FieldExpiryEncoding.Redis => RdbFormat.RedisExpiringHashType,
            FieldExpiryEncoding.Valkey => RdbFormat.ValkeyExpiringHashType,
            _ => RdbFormat.HashType,
        };
        if (key is var (name, expiryUnixMs))
            rdb.WriteKey(_type, name, expiryUnixMs);
        else
            rdb.WriteByte(_type);
        if (_type == RdbFormat.RedisExpiringHashType)
            rdb.WriteInt64(_earliest);
        rdb.WriteLength((ulong)_liveFields);
    }
}
