namespace Grid.Client;

/// <summary>The limits on keys, values and calls. The client checks them before it sends a request.</summary>
public static class GridLimits
{
    /// <summary>The maximum key size in bytes (64 KiB). The minimum is 1.</summary>
    public const int KeyBytesMax = 64 * 1024;

    /// <summary>The maximum value size in bytes (64 MiB). A value can be empty.</summary>
    public const int ValueBytesMax = 64 * 1024 * 1024;

    /// <summary>The maximum length of a keyspace name in characters. The minimum is 1.</summary>
    public const int KeyspaceNameLengthMax = 128;

    /// <summary>The maximum time to live: 100 years of 365 days. The minimum is 1 ms.</summary>
    public static readonly TimeSpan TimeToLiveMax = TimeSpan.FromDays(36_500);

    /// <summary>The maximum timeout of a call: 1 day. The minimum is 1 ms.</summary>
    public static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(1);

    /// <summary>The maximum number of keys in one multi-key call.</summary>
    public const int ManyKeysMax = 1_000_000;
}
