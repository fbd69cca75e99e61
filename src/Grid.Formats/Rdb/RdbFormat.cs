namespace Grid.Formats.Rdb;

/// <summary>The constants of the RDB format, as documented by Redis and Valkey.</summary>
internal static class RdbFormat
{
    /// <summary>The header size: the Redis magic and four version digits, or the Valkey 9 magic and three.</summary>
    public const int HeaderBytes = 9;

    /// <summary>The first version that ends with a checksum.</summary>
    public const int FirstChecksumVersion = 5;

    /// <summary>The newest fully supported Redis format version, written by Redis 8.12.</summary>
    public const int NewestRedisVersion = 17;

    /// <summary>
    /// The first Valkey-specific version (9.0) and the newest fully supported one (9.2). Older releases write Redis version 11.
    /// </summary>
    public const int OldestValkeyVersion = 80, NewestValkeyVersion = 81;

    /// <summary>The first Redis version in which type 33 is a bitmap. Earlier builds used it for rate limiters.</summary>
    public const int FirstBitmapVersion = 16;

    /// <summary>The version of all KeyDB files. KeyDB has one additional type.</summary>
    public const int KeyDbVersion = 9;

    /// <summary>The length of the checksum that follows the end.</summary>
    public const int ChecksumBytes = 8;

    /// <summary>Redis-only opcodes: a marker without a value, a hash template, and module metadata for a key.</summary>
    public const byte KeyNotEvicted = 241, HashTemplate = 242, KeyMetadata = 243;

    /// <summary>Valkey-only opcodes with the same numbers: a command received during the save, and a slot import.</summary>
    public const byte InlineCommand = 242, SlotImport = 243;

    public const byte SlotInfo = 244, Function2 = 245, FunctionPreRelease = 246, ModuleAux = 247;
    public const byte Idle = 248, Frequency = 249, Aux = 250, ResizeDb = 251;
    public const byte ExpiryMs = 252, ExpirySeconds = 253, SelectDb = 254, End = 255;
    public const byte StringType = 0, Module2Type = 7;

    /// <summary>The types that Grid writes. Redis 7.0 is the first to read this stream type, and Redis 5 reads the others.</summary>
    public const byte ListType = 1, SetType = 2, HashType = 4, SortedSetType = 5, StreamType = 19;

    /// <summary>The types that Grid writes for a hash with expiring fields.</summary>
    public const byte RedisExpiringHashType = 24, ValkeyExpiringHashType = 22;

    /// <summary>The flags of an entry in a stream's node.</summary>
    public const int StreamDeleted = 1, StreamSameFields = 2;

    /// <summary>Length encodings: the two highest bits, or the whole byte.</summary>
    public const byte Length14 = 0x40, Length32 = 0x80, Length64 = 0x81, Encoded = 0xC0;

    /// <summary>String encodings, the six lowest bits of an encoded length.</summary>
    public const byte Int8 = 0, Int16 = 1, Int32 = 2, Lzf = 3;
}
