using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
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

    /// <summary>A migration can run while a silo starts, when a call can wait for longer than its timeout.</summary>
    private static readonly TimeSpan MaxMigrationWait = TimeSpan.FromSeconds(10);

    private readonly CallOptions _lookup = new() { Timeout = options.LookupTimeout };
    private readonly Lock _lock = new();

    /// <summary>The tokens of the tables that were changed during an outage, or null if all have been deleted since.</summary>
    private volatile HashSet<string>? _postponed;

    /// <summary>The start of this process's silo, if the postponed tokens wait for that.</summary>
    private volatile Task _siloStart = Task.CompletedTask;
    private volatile bool _isDisposed;
    private volatile bool _expectsRows;
    private long _bypassUntil = long.MinValue;

    /// <summary>Whether calls fail immediately while Grid is known to be down.</summary>
    public bool FailsFast { private get; init; }

    private TimeProvider Time => grid.Value.TimeProvider;

    private IKeyspace<string, byte[]> Entries => field ??= OpenKeyspace();

    private DurableDelete Deletes => field ??= new DurableDelete(DeleteManyAsync, Time);

    /// <summary>Stops waiting for an embedded silo during outages. Until now, its silence could have been its startup.</summary>
    public void OnHostStarted() => Keyspace.OutagesOf(Entries.Bytes)?.FailFastOn(options.Keyspace);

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
    /// <param name="isMigration">Whether the change commits even without Grid, which design-time tools never reach.</param>
    /// <exception cref="DbUpdateException">Grid is unavailable.</exception>
    public async Task InvalidateAsync(string[] tokens, IEnumerable<string> tables, bool isMigration = false)
    {
        bool mayPostpone = isMigration || options.AllowSavesDuringOutage;
        if (tokens.Length == 0 || (mayPostpone && TryPostpone(tables, cause: null)))
            return;
        try
        {
            if (isMigration && TryPostponeUntilSiloStarts(tables))
                return;
            await DeleteAsync(tokens).WaitAsync(isMigration ? MaxMigrationWait : Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        }
        catch (Exception failure) when (isMigration && failure is not OutOfMemoryException)
        {
            _ = TryPostpone(tables, failure);
        }
        catch (Exception failure) when (IsOutage(failure))
        {
            if (mayPostpone && failure.GetBaseException() is not GridAccessDeniedException && TryPostpone(tables, failure))
                return;
            throw new DbUpdateException(
                $"Failed to invalidate cached rows in keyspace '{options.Keyspace}', so the change must not commit. {failure.Message} "
                + $"Start the host before seeding. To save while Grid is down, set {nameof(options.AllowSavesDuringOutage)}.", failure);
        }
    }

    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true) && !_siloStart.IsCompleted)
            telemetry.LogNeverInvalidated(options.Keyspace);
    }

    /// <summary>A client whose host is not running can also throw an <see cref="InvalidOperationException"/>.</summary>
    public static bool IsOutage(Exception failure) => failure is GridException or InvalidOperationException;

    private IKeyspace<string, byte[]> OpenKeyspace()
    {
        IKeyspace<string, byte[]> entries = grid.Value.GetKeyspace<string, byte[]>(options.Keyspace, new KeyspaceOptions
        {
            // A failover must not bring a deleted token back.
            Durability = grid.Value.DefaultDurability == Durability.Primary ? Durability.Replicated : null,
            ReadMode = options.MaxStaleness is null ? ReadMode.Linearizable : ReadMode.Local,
            MaxStaleness = options.MaxStaleness,
        });

        // A save holds a connection and its row locks while it waits.
        if (FailsFast && Keyspace.TryOf(entries.Bytes)?.Calls.Dispatcher is { LocalCopies: null } external)
            external.Outages.FailFastOn(options.Keyspace);
        return entries;
    }

    private async Task DeleteAsync(string[] tokens)
    {
        await CallerContext.LeaveAsync();
        await Deletes.RunAsync(tokens).ConfigureAwait(false);
    }

    private async Task DeleteManyAsync(string[] tokens, Durability? durability)
    {
        try
        {
            await Entries.DeleteManyAsync(tokens, new CallOptions { Durability = durability }).ConfigureAwait(false);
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
        // The client logs a known outage, and detects its end.
        if (OutageTracker.IsRejection(failure))
            return;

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

    /// <summary>The silo may need the tables of a migration, and a process that only migrates must not join the cluster.</summary>
    private bool TryPostponeUntilSiloStarts(IEnumerable<string> tables)
    {
        Task allowed = Keyspace.WhenHousekeepingIsAllowed(Entries.Bytes);
        if (allowed.IsCompleted)
            return false;
        lock (_lock)
        {
            if (_postponed is null)
            {
                _postponed = [];
                _siloStart = allowed;
                telemetry.LogAwaitingSilo(options.Keyspace);
                _ = Task.Run(RetryAsync);
            }

            _postponed.UnionWith(tables);
            return true;
        }
    }

    private async Task RetryAsync()
    {
        await _siloStart.ConfigureAwait(false);
        while (!_isDisposed && TakePostponed() is { } tables)
        {
            try
            {
                await DeleteAsync(tables).ConfigureAwait(false);
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                _ = TryPostpone(tables, failure);
                await Task.Delay(RetryDelay, grid.IsValueCreated ? Time : TimeProvider.System).ConfigureAwait(false);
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
