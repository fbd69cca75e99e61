using System.Diagnostics.CodeAnalysis;
using System.Text;
using Grid.Client.Feeds;

namespace Grid.Client;

/// <summary>Specifies the kind of a <see cref="GridChange{TKey, TValue}"/>.</summary>
public enum GridChangeKind
{
    /// <summary>
    /// Changes may have been missed and cannot be recovered, because the watcher fell behind the shard's backlog or a data loss was
    /// accepted. Reload the keys that this change <see cref="GridChange{TKey, TValue}.Concerns">concerns</see>. All later changes are
    /// delivered.
    /// </summary>
    Missed = 0,

    /// <summary>An entry was written.</summary>
    Set = 1,

    /// <summary>An entry was deleted.</summary>
    Deleted = 2,

    /// <summary>An entry expired.</summary>
    Expired = 3,

    /// <summary>An entry was evicted because the keyspace or a silo reached its limit.</summary>
    Evicted = 4,

    /// <summary>
    /// All entries that this change <see cref="GridChange{TKey, TValue}.Concerns">concerns</see> were removed. Clearing a keyspace produces
    /// one such change for each shard.
    /// </summary>
    Cleared = 5,

    /// <summary>An entry's expiry was changed or removed. Its value is unchanged.</summary>
    ExpiryChanged = 6,

    /// <summary>
    /// The shard of the keys that this change <see cref="GridChange{TKey, TValue}.Concerns">concerns</see> has not responded for
    /// <see cref="WatchOptions.SilentAfter"/>. The notification repeats at that interval. Changes made in the meantime are delivered when
    /// the shard responds again.
    /// </summary>
    Silent = 7,

    /// <summary>A collection was created or changed. The change has no value; read the collection to see its contents.</summary>
    CollectionChanged = 8,
}

/// <summary>Describes a change to a keyspace.</summary>
/// <typeparam name="TKey">The key's type.</typeparam>
/// <typeparam name="TValue">The value's type.</typeparam>
/// <remarks>
/// A key or value that cannot be deserialized does not end the feed. The change has an <see cref="Error"/>, and reading the affected
/// property throws.
/// </remarks>
public readonly record struct GridChange<TKey, TValue>
{
    private readonly ScanEntry<TKey, TValue> _entry;

    /// <summary>Creates a change, for use in tests of code that consumes changes.</summary>
    /// <param name="kind">The kind of change.</param>
    /// <param name="key">The entry's key.</param>
    /// <param name="value">The value that was set.</param>
    /// <param name="version">The version of the change.</param>
    /// <param name="expiresAt">The entry's new expiry time, or null if it does not expire.</param>
    public GridChange(GridChangeKind kind, TKey key, TValue? value, ulong version, DateTimeOffset? expiresAt)
        : this(kind, new ScanEntry<TKey, TValue>(key, value, version, expiresAt))
    {
    }

    internal GridChange(GridChangeKind kind, in ScanEntry<TKey, TValue> entry)
    {
        Kind = kind;
        _entry = entry;
    }

    /// <summary>The kind of change.</summary>
    public GridChangeKind Kind { get; }

    /// <summary>The entry's key, or the default value (empty for bytes) if the change is not about a single entry.</summary>
    /// <exception cref="GridSerializationException">The key cannot be read as <typeparamref name="TKey"/>. See
    /// <see cref="Error"/>.</exception>
    public TKey Key => _entry.Key;

    /// <summary>
    /// The value that was set if <see cref="WatchOptions.WithValues"/> is true; otherwise the default value (empty for bytes).
    /// </summary>
    /// <exception cref="GridSerializationException">The value cannot be read as <typeparamref name="TValue"/>. See
    /// <see cref="Error"/>.</exception>
    public TValue? Value => _entry.Value;

    /// <summary>
    /// The version of the change, which is also the entry's new version if it still exists. Versions increase with each change to a key.
    /// The value is 0 for <see cref="GridChangeKind.Missed"/> and <see cref="GridChangeKind.Silent"/>.
    /// </summary>
    public ulong Version => _entry.Version;

    /// <summary>The entry's new expiry time on the primary's clock, or null if it does not expire.</summary>
    public DateTimeOffset? ExpiresAt => _entry.ExpiresAt;

    /// <summary>The error from deserializing the key or, failing that, the value. Null if both are readable.</summary>
    public GridSerializationException? Error => _entry.Error;

    /// <summary>The source of the change, or null if it was created with the public constructor.</summary>
    internal ChangePlace<TKey>? Place { get; init; }

    /// <summary>The keyspace events that stand for the change, or null. See <see cref="WatchOptions.WithEvents"/>.</summary>
    internal string? Events { get; init; }

    /// <summary>
    /// Returns whether the change affects <paramref name="key"/>, either as its own key or as one of the keys that it covers.
    /// </summary>
    public bool Concerns(TKey key) => Place?.Concerns(key) ?? (Kind is GridChangeKind.Missed or GridChangeKind.Cleared or GridChangeKind.Silent || EqualityComparer<TKey>.Default.Equals(key, Key));

    [SuppressMessage("CodeQuality", "IDE0051", Justification = "Part of the record's ToString().")]
    private bool PrintMembers(StringBuilder text)
    {
        text.Append("Kind = ").Append(Kind).Append(", Entry = ").Append(_entry);
        return true;
    }
}

/// <summary>Options for watching a keyspace.</summary>
public readonly record struct WatchOptions
{
    /// <summary>
    /// The key prefix to watch, or empty for all keys. A prefix that contains a complete <c>{tag}</c> watches only one shard.
    /// </summary>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>Whether <see cref="GridChangeKind.Set"/> changes include the value.</summary>
    public bool WithValues { get; init; }

    /// <summary>
    /// The position after which to start, or null to start now. The position advances as changes are returned. You can store it at any time
    /// and resume from it later, including in another process.
    /// </summary>
    public ChangePosition? Position { get; init; }

    /// <summary>
    /// The time without a response after which <see cref="GridChangeKind.Silent"/> is reported, from 5 s to 1 day, or null to never report
    /// it.
    /// </summary>
    public TimeSpan? SilentAfter { get; init; }

    /// <summary>Whether to report commands by their keyspace events, where the shard has recorded those. Their kind then means nothing.</summary>
    internal bool WithEvents { get; init; }
}
