namespace Grid.Client;

/// <summary>Specifies the condition under which a set operation writes the entry.</summary>
public enum SetWhen
{
    /// <summary>The entry is always written.</summary>
    Always = 0,

    /// <summary>The entry is written only if it does not exist.</summary>
    Absent = 1,

    /// <summary>The entry is written only if it exists.</summary>
    Present = 2,

    /// <summary>The entry is written only if its version equals <see cref="SetOptions.Version"/>.</summary>
    Version = 3,
}

/// <summary>Options for a set operation. The default is an unconditional write with the keyspace's default time to live.</summary>
public readonly record struct SetOptions
{
    /// <summary>The condition for the write.</summary>
    public SetWhen When { get; init; }

    /// <summary>The expected version. It must be nonzero with <see cref="SetWhen.Version"/>, and 0 otherwise.</summary>
    public ulong Version { get; init; }

    /// <summary>The time to live, from 1 ms to 100 years and rounded up to milliseconds, or null for the keyspace's default.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// The absolute expiry time on the primary's clock, after 1970 and before 2900. An entry written with a past time expires immediately.
    /// Cannot be combined with <see cref="TimeToLive"/>.
    /// </summary>
    public DateTimeOffset? ExpiresAt { get; init; }

    /// <summary>
    /// Whether an existing entry keeps its expiry. Cannot be combined with <see cref="TimeToLive"/> or <see cref="ExpiresAt"/>.
    /// </summary>
    public bool KeepTimeToLive { get; init; }

    /// <summary>Gets options that write the entry only if it does not exist.</summary>
    public static SetOptions IfAbsent => new() { When = SetWhen.Absent };

    /// <summary>Gets options that write the entry only if it exists.</summary>
    public static SetOptions IfPresent => new() { When = SetWhen.Present };

    /// <summary>Returns options for compare-and-set: the entry is written only if it has <paramref name="version"/>.</summary>
    public static SetOptions IfVersion(ulong version) => new() { When = SetWhen.Version, Version = version };

    /// <summary>Returns options for an unconditional write with a time to live.</summary>
    public static SetOptions ExpireAfter(TimeSpan timeToLive) => new() { TimeToLive = timeToLive };

    /// <summary>Returns options for an unconditional write with an absolute expiry time.</summary>
    public static SetOptions ExpireAt(DateTimeOffset moment) => new() { ExpiresAt = moment };
}

/// <summary>Options for a scan.</summary>
public readonly record struct ScanOptions
{
    /// <summary>The default of <see cref="PageEntries"/>.</summary>
    public const int PageEntriesDefault = 512;

    /// <summary>The default of <see cref="PageBytes"/>: 256 KiB.</summary>
    public const int PageBytesDefault = 256 * 1024;

    /// <summary>
    /// The key prefix to match, or empty for all keys. A prefix that contains a complete <c>{tag}</c> scans only one shard.
    /// </summary>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>Whether to return only keys and versions, without values and expiry times.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The maximum number of entries in a page, from 1 to 100,000, or 0 for the default of 512.</summary>
    public int PageEntries { get; init; }

    /// <summary>
    /// The target page size in bytes, from 1 KiB to 16 MiB, or 0 for the default of 256 KiB. A larger entry is returned in its own page.
    /// </summary>
    public int PageBytes { get; init; }

    /// <summary>Whether collections are listed too, with their type and an empty value.</summary>
    internal bool WithTypes { get; init; }
}
