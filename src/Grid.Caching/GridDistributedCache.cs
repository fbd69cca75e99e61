using System.Buffers;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Telemetry;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Caching;

/// <summary>An <see cref="IDistributedCache"/> on a keyspace.</summary>
/// <remarks>Thread-safe. No await resumes on the caller's scheduler, so the synchronous members can block a grain's only thread.</remarks>
internal sealed partial class GridDistributedCache(
    IGrid grid, IOptions<GridDistributedCacheOptions> settings, ILogger<GridDistributedCache> logger, TimeProvider? time = null)
    : IBufferDistributedCache
{
    private readonly IKeyspace _entries = grid.GetKeyspace(settings.Value.Keyspace, settings.Value.KeyspaceOptions);
    private readonly TimeProvider _time = time ?? TimeProvider.System;
    private readonly RepeatedEvents _failures = new(time ?? TimeProvider.System);

    public byte[]? Get(string key) => GetAsync(key).GetAwaiter().GetResult();

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        await ReadAsync(key, mustExtend: false, token).ConfigureAwait(false) is { } entry ? entry[EntryExpiry.Length..] : null;

    public bool TryGet(string key, IBufferWriter<byte> destination) => TryGetAsync(key, destination).AsTask().GetAwaiter().GetResult();

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        ValueWriter value = new(destination);
        bool found = await _entries.GetAsync(BytesOf(key), value, cancellationToken: token).ConfigureAwait(false);
        // This overload does not return the expiry time, so a sliding entry needs a second request, and rarely a third.
        if (value.Expiry is { WindowMs: > 0 } expiry)
        {
            GridExpiry stored = await _entries.GetExpiryAsync(BytesOf(key), cancellationToken: token).ConfigureAwait(false);
            if (expiry.IsDue(stored.ExpiresAt, _time.GetUtcNow()))
                await ReadAsync(key, mustExtend: false, token).ConfigureAwait(false);
        }

        return found;
    }

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        SetAsync(key, value, options).GetAwaiter().GetResult();

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), options, token).AsTask();
    }

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        SetAsync(key, value, options).AsTask().GetAwaiter().GetResult();

    public async ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        DateTimeOffset now = _time.GetUtcNow();
        EntryExpiry expiry = EntryExpiry.Of(options, now);
        int length = checked(EntryExpiry.Length + (int)value.Length);
        byte[] entry = ArrayPool<byte>.Shared.Rent(length);
        SetOptions expiring = new() { TimeToLive = expiry.Write(entry, now) };
        value.CopyTo(entry.AsSpan(EntryExpiry.Length));
        ValueTask<SetResult> set = _entries.SetAsync(BytesOf(key), entry.AsSpan(0, length), expiring, cancellationToken: token);

        // The keyspace has copied the bytes.
        ArrayPool<byte>.Shared.Return(entry);
        await set.ConfigureAwait(false);
    }

    public void Refresh(string key) => RefreshAsync(key).GetAwaiter().GetResult();

    /// <remarks>
    /// The session middleware calls this for every request. Skipping it while an optional grid is down can only shorten an entry's life.
    /// </remarks>
    public Task RefreshAsync(string key, CancellationToken token = default) =>
        key is not null && Keyspace.OutagesOf(_entries) is { RejectsAll: true } ? Task.CompletedTask : ReadAsync(key!, mustExtend: true, token);

    public void Remove(string key) => RemoveAsync(key).GetAwaiter().GetResult();

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        _entries.DeleteAsync(BytesOf(key), cancellationToken: token).AsTask();

    /// <summary>Reads an entry including its header, and extends its expiry if that is due.</summary>
    /// <remarks>A read succeeds even while the grid rejects writes, because an unreadable session would sign its user out.</remarks>
    private async Task<byte[]?> ReadAsync(string key, bool mustExtend, CancellationToken token)
    {
        byte[] name = BytesOf(key);
        GridEntry<byte[]> found = await _entries.GetEntryAsync(name, cancellationToken: token).ConfigureAwait(false);
        if (found.Value is not { } entry)
            return null;
        DateTimeOffset now = _time.GetUtcNow();
        EntryExpiry expiry = EntryExpiry.Read(entry);
        if (expiry.IsDue(found.ExpiresAt, now))
        {
            // The condition protects a concurrent write, which has its own expiry.
            SetOptions options = SetOptions.IfVersion(found.Version) with { TimeToLive = expiry.Write(entry, now) };
            try
            {
                await _entries.SetAsync(name, entry, options, cancellationToken: token).ConfigureAwait(false);
            }
            catch (GridException failure) when (!mustExtend)
            {
                LogLevel level = _failures.LevelOf(0, failure);
                LogNotProlonged(level, failure);
            }
        }

        return entry;
    }

    private static byte[] BytesOf(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return StoredNames.KeyOf(key);
    }

    [LoggerMessage(EventId = 1101,
        Message = "Failed to extend the sliding expiration of a cache entry; it keeps its previous expiry")]
    private partial void LogNotProlonged(LogLevel level, Exception failure);
}
