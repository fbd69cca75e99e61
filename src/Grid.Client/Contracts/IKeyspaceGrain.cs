using Grid.Formats.Operations;

namespace Grid.Client.Contracts;

/// <summary>
/// Provides access to a keyspace through plain grain calls, for Orleans applications that do not use <see cref="IGrid"/>. The grain key is
/// the keyspace name. The grain is a stateless worker on the caller's silo, so each call takes one more hop than with <see cref="IGrid"/>.
/// </summary>
/// <remarks>
/// Limits, results and exceptions are the same as for <see cref="IKeyspace"/>. Concurrent calls can be reordered. If order matters, await
/// each call before starting the next. For collections, batches, procedures and queries over grain calls, use
/// <see cref="GridClusterClientExtensions.GetGrid"/>.
/// </remarks>
[Alias("Grid.IKeyspaceGrain")]
public interface IKeyspaceGrain : IGrainWithStringKey
{
    /// <summary>Reads an entry.</summary>
    [Alias("Get")]
    ValueTask<KeyspaceEntry> GetAsync(GetRequest request);

    /// <summary>Reads multiple values, without versions or expiry times. The results are in the order of the keys.</summary>
    [Alias("GetMany")]
    ValueTask<KeyspaceEntry[]> GetManyAsync(GetManyRequest request);

    /// <summary>Writes an entry.</summary>
    [Alias("Set")]
    ValueTask<SetAnswer> SetAsync(SetRequest request);

    /// <summary>Deletes an entry and returns whether it was deleted.</summary>
    [Alias("Delete")]
    ValueTask<bool> DeleteAsync(DeleteRequest request);

    /// <summary>Sets or removes an entry's expiry and returns whether the entry exists.</summary>
    [Alias("Expire")]
    ValueTask<bool> ExpireAsync(ExpireRequest request);

    /// <summary>Adds to a counter and returns its new value.</summary>
    [Alias("Increment")]
    ValueTask<long> IncrementAsync(IncrementRequest request);

    /// <summary>Removes all entries and returns the number removed.</summary>
    [Alias("Clear")]
    ValueTask<long> ClearAsync(CallRequest request);

    /// <summary>Reads the keyspace's statistics.</summary>
    [Alias("GetStatistics")]
    ValueTask<KeyspaceStatistics> GetStatisticsAsync(CallRequest request);
}

/// <summary>The options common to all requests. A null property uses the client's default.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.CallRequest")]
public record CallRequest
{
    /// <summary>The durability of a write.</summary>
    [Id(0)]
    public Durability? Durability { get; init; }

    /// <summary>The consistency of a read.</summary>
    [Id(1)]
    public ReadMode? ReadMode { get; init; }

    /// <summary>The timeout of the call, from 1 ms to 1 day.</summary>
    [Id(2)]
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// The maximum staleness of a <see cref="Client.ReadMode.Local"/> read, from 1 ms to 1 day. The read uses the copies on the silo that
    /// handles the call.
    /// </summary>
    [Id(3)]
    public TimeSpan? MaxStaleness { get; init; }
}

/// <summary>A request to read an entry.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.GetRequest")]
public sealed record GetRequest : CallRequest
{
    /// <summary>The key, 1 byte to 64 KiB.</summary>
    [Id(0)]
    public required byte[] Key { get; init; }

    /// <summary>Whether to return only the expiry, without the value and version.</summary>
    [Id(1)]
    public bool WithoutValue { get; init; }
}

/// <summary>A request to read multiple entries.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.GetManyRequest")]
public sealed record GetManyRequest : CallRequest
{
    /// <summary>The keys, at most 1,000,000.</summary>
    [Id(0)]
    public required byte[][] Keys { get; init; }
}

/// <summary>A request to write an entry.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.SetRequest")]
public sealed record SetRequest : CallRequest
{
    /// <summary>The key, 1 byte to 64 KiB.</summary>
    [Id(0)]
    public required byte[] Key { get; init; }

    /// <summary>The value, at most 64 MiB.</summary>
    [Id(1)]
    public required byte[] Value { get; init; }

    /// <summary>The condition for the write.</summary>
    [Id(2)]
    public SetWhen When { get; init; }

    /// <summary>The expected version, for <see cref="SetWhen.Version"/>.</summary>
    [Id(3)]
    public ulong Version { get; init; }

    /// <summary>The time to live, from 1 ms to 100 years, or null for the keyspace's default.</summary>
    [Id(4)]
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>Whether an existing entry keeps its expiry.</summary>
    [Id(5)]
    public bool KeepTimeToLive { get; init; }

    /// <summary>Whether to return the existing entry when <see cref="SetWhen.Absent"/> is not met (get-or-add).</summary>
    [Id(6)]
    public bool ReturnExisting { get; init; }
}

/// <summary>A request to delete an entry.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DeleteRequest")]
public sealed record DeleteRequest : CallRequest
{
    /// <summary>The key, 1 byte to 64 KiB.</summary>
    [Id(0)]
    public required byte[] Key { get; init; }

    /// <summary>The expected version, or 0 for any version.</summary>
    [Id(1)]
    public ulong Version { get; init; }
}

/// <summary>A request to change an entry's expiry.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.ExpireRequest")]
public sealed record ExpireRequest : CallRequest
{
    /// <summary>The key, 1 byte to 64 KiB.</summary>
    [Id(0)]
    public required byte[] Key { get; init; }

    /// <summary>The time to live from now, from 1 ms to 100 years, or null to remove the expiry.</summary>
    [Id(1)]
    public TimeSpan? TimeToLive { get; init; }
}

/// <summary>A request to increment a counter.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.IncrementRequest")]
public sealed record IncrementRequest : CallRequest
{
    /// <summary>The key, 1 byte to 64 KiB.</summary>
    [Id(0)]
    public required byte[] Key { get; init; }

    /// <summary>The amount to add. The default is 1.</summary>
    [Id(1)]
    public long Delta { get; init; } = 1;

    /// <summary>The time to live if the call creates the counter, or null for the keyspace's default.</summary>
    [Id(2)]
    public TimeSpan? TimeToLive { get; init; }
}

/// <summary>The result of reading an entry.</summary>
/// <param name="Found">Whether the entry exists.</param>
/// <param name="Value">The value. Empty if the entry does not exist or the value was not requested.</param>
/// <param name="Version">The version, or 0 if the entry does not exist.</param>
/// <param name="ExpiresAt">The expiry time on the primary's clock, or null if the entry does not expire.</param>
[GenerateSerializer]
[Immutable]
[Alias("Grid.KeyspaceEntry")]
public sealed record KeyspaceEntry(
    [property: Id(0)] bool Found,
    [property: Id(1)] ReadOnlyMemory<byte> Value,
    [property: Id(2)] ulong Version,
    [property: Id(3)] DateTimeOffset? ExpiresAt);

/// <summary>The result of a set operation.</summary>
/// <param name="Applied">Whether the entry was written. False if the condition was not met.</param>
/// <param name="Version">The new version if the entry was written, the existing version if that entry was requested, or else 0.</param>
/// <param name="Existing">The existing value, if it was requested and the condition was not met.</param>
[GenerateSerializer]
[Immutable]
[Alias("Grid.SetAnswer")]
public sealed record SetAnswer(
    [property: Id(0)] bool Applied,
    [property: Id(1)] ulong Version,
    [property: Id(2)] ReadOnlyMemory<byte>? Existing);

/// <summary>A keyspace's statistics, summed over all shards. <see cref="KeyspaceCounts"/> describes each value.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.KeyspaceStatistics")]
public sealed record KeyspaceStatistics(
    [property: Id(0)] long Entries,
    [property: Id(1)] long KeyBytes,
    [property: Id(2)] long ValueBytes,
    [property: Id(3)] long MemoryBytes,
    [property: Id(4)] long WithExpiry,
    [property: Id(5)] long Hits,
    [property: Id(6)] long Misses,
    [property: Id(7)] long Expired);
