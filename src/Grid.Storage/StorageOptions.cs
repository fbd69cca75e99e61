namespace Grid.Storage;

/// <summary>The options of a <see cref="ShardStore"/>. The defaults suit most workloads.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StorageOptions
{
    /// <summary>
    /// Compaction starts when free slots exceed the used slots divided by this value. A larger value saves memory but moves more records.
    /// Range: 2 to 64. Default: 8.
    /// </summary>
    public int FreeSlotsDivisor { get; init; } = 8;

    /// <summary>
    /// The number of attempts before a concurrent lookup returns <see cref="SharedReadStatus.Busy"/>. At least 1. Default: 16.
    /// </summary>
    public int SharedReadAttemptsMax { get; init; } = 16;

    /// <summary>The maximum key size, in bytes. Default and upper limit: 64 KiB.</summary>
    public int KeyBytesMax { get; init; } = StorageLimits.KeyBytesMax;

    /// <summary>The maximum value size, in bytes. Default and upper limit: 64 MiB.</summary>
    public int ValueBytesMax { get; init; } = StorageLimits.ValueBytesMax;

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(FreeSlotsDivisor, 2);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(FreeSlotsDivisor, 64);
        ArgumentOutOfRangeException.ThrowIfLessThan(SharedReadAttemptsMax, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(KeyBytesMax, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(KeyBytesMax, StorageLimits.KeyBytesMax);
        ArgumentOutOfRangeException.ThrowIfLessThan(ValueBytesMax, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(ValueBytesMax, StorageLimits.ValueBytesMax);
    }
}

/// <summary>The size limits of the record layout.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class StorageLimits
{
    /// <summary>The maximum key size in bytes: 64 KiB.</summary>
    public const int KeyBytesMax = 64 * 1024;

    /// <summary>The maximum value size in bytes: 64 MiB.</summary>
    public const int ValueBytesMax = 64 * 1024 * 1024;
}
