using Grid.Client;
using Microsoft.EntityFrameworkCore;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>The keys of a table's token, a row's token, and the entry with one query's result for that row.</summary>
internal readonly record struct RowAddress(string Table, string Row, string Entry);

/// <summary>The result of reading the cache. Both parts are empty if Grid is unavailable.</summary>
/// <param name="Columns">The encoded row after a hit.</param>
/// <param name="Tokens">The tokens with which to store the row after a miss.</param>
internal readonly record struct CacheRead(ReadOnlyMemory<byte> Columns, byte[]? Tokens);

/// <summary>Grid's side of the cache protocol, on the public client API. Thread-safe.</summary>
/// <remarks>
/// An entry is valid while the random tokens of its table and its row are those that its loader had before the query. A writer deletes a
/// token while it holds the row's lock in the database, and a loader stores a row only if it has found it unlocked after getting the
/// tokens. No valid entry therefore exists when a change commits. Losing any key only causes a miss, and no step depends on a clock.
/// </remarks>
internal sealed class RowCache(Lazy<IGrid> grid, EntityCacheOptions options, CacheTelemetry telemetry) : IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    /// <summary>The expiry of a table's token invalidates all of its rows at once, so it is rare.</summary>
    private static readonly TimeSpan TableTimeToLive = TimeSpan.FromDays(7);

    private readonly CallOptions _lookup = new() { Timeout = options.LookupTimeout };
    private readonly Lock _lock = new();

    /// <summary>The tokens of the tables that were changed during an outage, or null if all have been deleted since.</summary>
    private volatile HashSet<string>? _postponed;
    private volatile bool _isDisposed;
    private volatile bool _expectsRows;
    private long _bypassUntil = long.MinValue;

    private TimeProvider Time => grid.Value.TimeProvider;

    private IKeyspace<string, byte[]> Entries => field ??= grid.Value.GetKeyspace<string, byte[]>(options.Keyspace, new KeyspaceOptions
    {
        // A failover must not bring a deleted token back.
        Durability = grid.Value.DefaultDurability == Durability.Primary ? Durability.Replicated : null,
        ReadMode = options.MaxStaleness is null ? ReadMode.Linearizable : ReadMode.Local,
        MaxStaleness = options.MaxStaleness,
    });

    public async ValueTask<CacheRead> ReadAsync(RowAddress address, CancellationToken cancellation)
    {
        if (_postponed is not null || Time.GetTimestamp() < Volatile.Read(ref _bypassUntil))
            return default;
        try
        {
            GridValue<byte[]>[] found =
                await Entries.GetManyAsync([address.Table, address.Row, address.Entry], _lookup, cancellation).ConfigureAwait(false);
            byte[] table = found[0].Value ?? await AddTokenAsync(address.Table, TableTimeToLive, cancellation).ConfigureAwait(false);
            byte[] row = found[1].Value ?? await AddTokenAsync(address.Row, options.TimeToLive, cancellation).ConfigureAwait(false);
            byte[] tokens = [.. table, .. row];
            return found[2].Value is { } entry && entry.AsSpan().StartsWith(tokens)
                ? new CacheRead(entry.AsMemory(tokens.Length), Tokens: null)
                : new CacheRead(Columns: default, tokens);
        }
        catch (Exception failure) when (IsOutage(failure))
        {
            OnLookupFailed(failure);
            return default;
        }
    }

    public async ValueTask StoreAsync(RowAddress address, byte[] tokens, byte[] columns, CancellationToken cancellation)
    {
        try
        {
            await Entries
                .SetAsync(address.Entry, [.. tokens, .. columns], SetOptions.ExpireAfter(options.TimeToLive), _lookup, cancellation)
                .ConfigureAwait(false);
        }
        catch (Exception failure) when (IsOutage(failure))
        {
            OnLookupFailed(failure);
        }
    }

    /// <summary>Returns whether one of some tables has a token. In an outage, that is true if one is expected or was seen.</summary>
    /// <remarks>A store without cached rows must keep saving while other shards are unavailable, as in a cluster shutdown.</remarks>
    public async Task<bool> HasRowsOfAsync(string[] tables, bool isExpected)
    {
        if (isExpected)
            _expectsRows = true;
        try
        {
            if (Array.TrueForAll(await Entries.GetManyAsync(tables, _lookup).ConfigureAwait(false), static token => token.Value is null))
                return false;
            _expectsRows = true;
        }
        catch (Exception failure) when (IsOutage(failure))
        {
            if (!_expectsRows)
                telemetry.LogUnchecked(options.Keyspace, failure.Message);
        }

        return _expectsRows;
    }

    /// <summary>Deletes tokens. The caller has changed their rows, and must not commit if this fails.</summary>
    /// <param name="tokens">The keys of the tokens.</param>
    /// <param name="tables">The keys of their tables' tokens.</param>
    /// <exception cref="DbUpdateException">Grid is unavailable.</exception>
    public async Task InvalidateAsync(string[] tokens, IEnumerable<string> tables)
    {
        if (tokens.Length == 0 || TryPostpone(tables, cause: null))
            return;
        try
        {
            await DeleteAsync(tokens).ConfigureAwait(false);
        }
        catch (Exception failure) when (IsOutage(failure))
        {
            if (failure.GetBaseException() is not GridAccessDeniedException && TryPostpone(tables, failure))
                return;
            throw new DbUpdateException(
                $"Failed to invalidate cached rows in keyspace '{options.Keyspace}', so the change must not commit. {failure.Message} "
                + $"Start the host before seeding. To save while Grid is down, set {nameof(options.AllowSavesDuringOutage)}.", failure);
        }
    }

    public void Dispose() => _isDisposed = true;

    /// <summary>A client whose host is not running can also throw an <see cref="InvalidOperationException"/>.</summary>
    public static bool IsOutage(Exception failure) => failure is GridException or InvalidOperationException;

    private async Task DeleteAsync(string[] tokens)
    {
        try
        {
            await CallerContext.LeaveAsync();
            await Entries.DeleteManyAsync(tokens).ConfigureAwait(false);
        }
        catch (GridManyException many)
        {
            throw many.Failures[0].Error;
        }
    }

    private async ValueTask<byte[]> AddTokenAsync(string key, TimeSpan timeToLive, CancellationToken cancellation) =>
        (await Entries.GetOrAddAsync(key, Guid.NewGuid().ToByteArray(), timeToLive, _lookup, cancellation).ConfigureAwait(false)).Value;

    private void OnLookupFailed(Exception failure)
    {
        // A full keyspace refuses writes at once, and still serves hits.
        if (failure is GridOverloadedException)
        {
            telemetry.ReportUncached("further rows", $"keyspace '{options.Keyspace}' or its silos are full. Give it an eviction policy");
            return;
        }

        long now = Time.GetTimestamp();
        if (Interlocked.Exchange(ref _bypassUntil, now + (long)(RetryDelay.TotalSeconds * Time.TimestampFrequency)) <= now)
            telemetry.LogBypassing(RetryDelay.TotalSeconds, failure.Message);
    }

    /// <summary>Leaves an invalidation to the background if an outage is known, or has just caused a failure.</summary>
    private bool TryPostpone(IEnumerable<string> tables, Exception? cause)
    {
        if (!options.AllowSavesDuringOutage)
            return false;
        lock (_lock)
        {
            if (_postponed is null && cause is not null)
            {
                _postponed = [];
                telemetry.LogPostponed(cause.Message);
                _ = Task.Run(RetryAsync);
            }

            _postponed?.UnionWith(tables);
            return _postponed is not null;
        }
    }

    private async Task RetryAsync()
    {
        while (!_isDisposed && TakePostponed() is { } tables)
        {
            try
            {
                await DeleteAsync(tables).ConfigureAwait(false);
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                _ = TryPostpone(tables, failure);
                await Task.Delay(RetryDelay, Time).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Takes the postponed tokens. If there are none, it ends the outage and returns null.</summary>
    private string[]? TakePostponed()
    {
        lock (_lock)
        {
            string[]? tables = _postponed!.Count > 0 ? [.. _postponed] : null;
            _postponed = tables is null ? null : [];
            return tables;
        }
    }
}
