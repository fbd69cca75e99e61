using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Telemetry;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Caching.Hybrid;

/// <summary>A <c>HybridCache</c> with the grid as its second level, and a first level that its changes or leases keep current.</summary>
/// <remarks>
/// Thread-safe. A factory's result is stored only if the entry is unchanged since before the factory ran, and it carries the marks that its
/// tags had then. The exception is a load with <c>DisableDistributedCacheRead</c> in a keyspace without leases: as in .NET's cache, it
/// stores its result unconditionally, because its purpose is to replace the current value.
/// </remarks>
internal sealed partial class GridHybridCache : HybridCache, IAsyncDisposable, IDisposable
{
    private const int MaxTags = 100_000;

    /// <summary>
    /// The wildcard tag. Every entry has it, so that removing all entries also invalidates the results of running factories.
    /// </summary>
    private const string AllEntries = "*";

    /// <summary>The approximate memory that an entry uses in addition to its value, in bytes.</summary>
    private const int EntryOverhead = 200;

    /// <summary>Only frees memory. The change feed keeps the local marks of tags current.</summary>
    private static readonly TimeSpan LocalTagLifetime = TimeSpan.FromMinutes(5);

    private readonly CacheKeyspace _grid;
    private readonly GridHybridCacheOptions _options;
    private readonly EntryPolicy _defaults;
    private readonly CacheSerializers _forms;
    private readonly LocalCacheLevel<CachedEntry> _entries;
    private readonly LocalCacheLevel<Guid> _tags;
    private readonly PendingLoads _loads;
    private readonly ConcurrentDictionary<Type, bool> _unreadableTypes = new();
    private readonly ILogger<GridHybridCache> _logger;
    private readonly RepeatedEvents _failures;
    private readonly TimeProvider _time;

    /// <summary>
    /// The tags of the entries that were created without the grid, and so without marks. Any change of a tag replaces this array, which
    /// invalidates them all.
    /// </summary>
    private volatile TagMark[] _unknownTags = CreateUnknownTags();

    public GridHybridCache(
        IGrid grid,
        IOptions<GridHybridCacheOptions> options,
        IServiceProvider services,
        ILogger<GridHybridCache> logger,
        TimeProvider? time = null,
        PendingLoads? loads = null)
    {
        _loads = loads ?? new PendingLoads();
        _options = options.Value;
        _logger = logger;
        _time = time ?? TimeProvider.System;
        _failures = new RepeatedEvents(_time);
        _defaults = EntryPolicy.CreateDefault(_options, services);
        _grid = new CacheKeyspace(grid, _options);
        _forms = new CacheSerializers(services, Keyspace.GuardOf(_grid.All));
        _entries = new LocalCacheLevel<CachedEntry>(_options.LocalBytesMax, _time);
        _tags = new LocalCacheLevel<Guid>(MaxTags, _time);
        _watching = WatchAsync();
    }

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(factory);
        cancellationToken.ThrowIfCancellationRequested();
        ValueForm<T> form = _forms.Of<T>();
        EntryPolicy policy = _defaults.With(options);
        if (!policy.Has(HybridCacheEntryFlags.DisableLocalCacheRead) && key is not null && _entries.TryGet(key, out CachedEntry? entry))
        {
            if (entry!.Version != 0)
                return GetIfCurrentAsync(key, entry, state, factory, form, policy, tags, cancellationToken);
            if (!_isLeased && HasWatchedMarks(entry) && TryRead(form, entry, out T value))
                return new ValueTask<T>(value);
        }

        return GetOrLoadAsync(key, state, factory, form, policy, tags, cancellationToken);
    }

    public override async ValueTask SetAsync<T>(
        string key,
        T value,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        EntryPolicy policy = _defaults.With(options);
        bool isCacheable = CacheKeyspace.CanCache(key);
        if (!isCacheable)
            LogNoKey(key.Length);
        if (!isCacheable || policy.Expiration <= TimeSpan.Zero)
        {
            await RemovePreviousAsync(key, policy, cancellationToken).ConfigureAwait(false);
            return;
        }

        ValueForm<T> form = _forms.Of<T>();
        await WaitForWatchAsync(cancellationToken).ConfigureAwait(false);
        _loads.Forget(key);
        TagMark[] marks = await MarksAsync(tags, cancellationToken).ConfigureAwait(false);
        CachedEntry entry = form.CreateEntry(marks, value);
        if (entry.Refusal is { } refusal)
        {
            await RemovePreviousAsync(key, policy, cancellationToken).ConfigureAwait(false);
            throw refusal;
        }

        // The local entry is obsolete even if the outcome of the write is unknown.
        _entries.OnChanged(key, ulong.MaxValue);
        LocalCacheLevel<CachedEntry>.Stamp before = _entries.Begin(key);
        if (policy.WritesToGrid)
        {
            SetOptions expiry = SetOptions.ExpireAfter(policy.Expiration);
            SetResult set = await _grid.SetAsync(key, entry.Write(), expiry, cancellationToken).ConfigureAwait(false);
            Keep(key, before, entry, set.Version, policy.LocalLifetime(policy.Expiration));
        }
        else
        {
            ulong version = await FindVersionAsync(key, cancellationToken).ConfigureAwait(false);
            version = await EnsureVersionAsync(key, version, policy, cancellationToken).ConfigureAwait(false);
            KeepOnlyLocally(key, before, entry, version, policy);
        }

        // A load that started during the write may have read the previous value.
        _loads.Forget(key);
    }

    public override async ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (!CacheKeyspace.CanCache(key))
            return;
        InvalidateLocal(key, ulong.MaxValue);
        SetResult removed = await _grid.RemoveAsync(key, cancellationToken).ConfigureAwait(false);
        InvalidateLocal(key, removed.Version);
    }

    public override async ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        // No entry has an empty tag, and .NET's cache ignores one too.
        if (string.IsNullOrEmpty(tag))
            return;
        if (tag == AllEntries)
        {
            // This also deletes the marks of all tags.
            await _grid.All.ClearAsync(cancellationToken: cancellationToken).ConfigureAwait(false);

            // The shards are cleared one by one. A factory can have got a new mark from one, and then lost a tombstone on another.
            await _grid.RemoveTagAsync(AllEntries, cancellationToken).ConfigureAwait(false);
            InvalidateAll();
            return;
        }

        tag = CacheKeyspace.StoredTag(tag);
        await _grid.RemoveTagAsync(tag, cancellationToken).ConfigureAwait(false);
        InvalidateTag(tag, ulong.MaxValue);
        _loads.Clear();
    }

    /// <summary>A value that isn't cached still replaces the previous one.</summary>
    private async ValueTask RemovePreviousAsync(string key, EntryPolicy policy, CancellationToken token)
    {
        if (policy.Has(HybridCacheEntryFlags.DisableDistributedCacheWrite))
            InvalidateLocal(key, ulong.MaxValue);
        else
            await RemoveAsync(key, token).ConfigureAwait(false);
    }

    private async ValueTask<T> GetIfCurrentAsync<TState, T>(
        string key,
        CachedEntry entry,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        ValueForm<T> form,
        EntryPolicy policy,
        IEnumerable<string>? tags,
        CancellationToken token) =>
        await IsCurrentAsync(key, entry, token).ConfigureAwait(false) && TryRead(form, entry, out T value)
            ? value
            : await GetOrLoadAsync(key, state, factory, form, policy, tags, token).ConfigureAwait(false);

    /// <summary>Returns whether the change feed has reported no removal of an entry's tags.</summary>
    private bool HasWatchedMarks(CachedEntry entry)
    {
        if (entry.Tags is [{ Tag: "" }])
            return entry.Tags == _unknownTags;
        long revision = _tags.Revision;
        if (entry.CheckedRevision == revision)
            return true;
        foreach (TagMark tag in entry.Tags)
        {
            // Removing the wildcard tag clears the local cache, so its mark need not be checked.
            if (tag.Tag != AllEntries && (!_tags.TryGet(tag.Tag, out Guid mark) || mark != tag.Mark))
                return false;
        }

        entry.CheckedRevision = revision;
        return true;
    }

    /// <summary>Returns false for an entry that cannot be deserialized, such as one of another release of the application.</summary>
    private bool TryRead<T>(ValueForm<T> form, CachedEntry entry, out T value)
    {
        try
        {
            value = form.Read(entry);
            return true;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            if (_unreadableTypes.TryAdd(typeof(T), true))
                LogUnreadable(failure, typeof(T).Name);
            value = default!;
            return false;
        }
    }

    private static TagMark[] CreateUnknownTags() => [new TagMark("", Guid.Empty)];

    private static long SizeOf(CachedEntry entry) => EntryOverhead + (entry.Value?.Length ?? 0);

    private async ValueTask<TagMark[]> MarksAsync(IEnumerable<string>? tags, CancellationToken token)
    {
        List<TagMark> marks = [new TagMark(AllEntries, await MarkAsync(AllEntries, adds: true, token).ConfigureAwait(false))];
        foreach (string tag in tags ?? [])
        {
            ArgumentException.ThrowIfNullOrEmpty(tag, nameof(tags));
            string stored = CacheKeyspace.StoredTag(tag);
            marks.Add(new TagMark(stored, await MarkAsync(stored, adds: true, token).ConfigureAwait(false)));
        }

        return [.. marks];
    }

    private async ValueTask<bool> AreValidAsync(TagMark[] tags, CancellationToken token)
    {
        foreach (TagMark tag in tags)
        {
            if (await MarkAsync(tag.Tag, adds: false, token).ConfigureAwait(false) != tag.Mark)
                return false;
        }

        return true;
    }

    /// <summary>Returns the mark of a tag, from memory if possible.</summary>
    private async ValueTask<Guid> MarkAsync(string tag, bool adds, CancellationToken token)
    {
        if (_isLeased)
        {
            (Guid current, ulong found) = await _grid.FindMarkAsync(tag, token).ConfigureAwait(false);
            return found != 0 || !adds ? current : (await _grid.GetMarkAsync(tag, token).ConfigureAwait(false)).Mark;
        }

        if (_tags.TryGet(tag, out Guid mark))
            return mark;
        LocalCacheLevel<Guid>.Stamp before = _tags.Begin(tag);
        (mark, ulong version) = adds
            ? await _grid.GetMarkAsync(tag, token).ConfigureAwait(false)
            : await _grid.FindMarkAsync(tag, token).ConfigureAwait(false);
        if (version != 0)
            _tags.Put(tag, before, mark, version, 1, LocalTagLifetime);
        return mark;
    }
}
