using Grid.Client;

namespace Grid.Caching.Hybrid;

/// <content>
/// In a keyspace with leases, linearizable reads replace the change feed: each hit checks the version of its entry and the marks of its
/// tags. The leased cache or a local copy usually answers those reads. See src/docs/internals/near-cache.md for the rules.
/// </content>
internal sealed partial class GridHybridCache
{
    /// <summary>A single silo can briefly disagree about the setting, which must not make the others' caches stale.</summary>
    private const int ProbesToEndLeases = 3;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    private volatile bool _isLeased;

    /// <summary>Whether the cache knows that its keyspace has <see cref="KeyspaceSettings.LeasedCache"/>.</summary>
    public bool IsLeased => _isLeased;

    /// <summary>Checks all hits until the keyspace has lost the setting.</summary>
    private async Task UseLeasesAsync(CancellationToken closing)
    {
        _isLeased = true;
        SetWatching(false);
        await WaitForSettingAsync(isLeased: false, ProbesToEndLeases, closing).ConfigureAwait(false);
        _isLeased = false;
    }

    /// <summary>Waits until a number of consecutive probes have found the setting on or off.</summary>
    private async Task WaitForSettingAsync(bool isLeased, int probes, CancellationToken token)
    {
        for (int agreeing = 0; agreeing < probes;)
        {
            await Task.Delay(ProbeInterval, _time, token).ConfigureAwait(false);
            try
            {
                agreeing = await _grid.IsLeasedAsync(AllEntries, token).ConfigureAwait(false) == isLeased ? agreeing + 1 : 0;
            }
            catch (GridException)
            {
                // The watch and the application's calls report an outage.
            }
        }
    }

    /// <summary>Returns whether an entry was current at some time during this call (rule H1). Without the grid, it returns false.</summary>
    /// <remarks>A tag never gets an earlier mark again, so the tags were also valid when the version was read.</remarks>
    private async ValueTask<bool> IsCurrentAsync(string key, CachedEntry entry, CancellationToken token)
    {
        try
        {
            if (entry.Version == 0 || await _grid.GetVersionAsync(key, token).ConfigureAwait(false) != entry.Version)
                return false;
            foreach (TagMark tag in entry.Tags)
            {
                if (await _grid.GetCurrentMarkAsync(tag.Tag, token).ConfigureAwait(false) != tag.Mark)
                    return false;
            }

            return true;
        }
        catch (GridException)
        {
            // The load that follows reports the failure.
            return false;
        }
    }

    /// <summary>Returns the version of a key before a value is created without reading the entry, or 0 if it is not needed.</summary>
    private ValueTask<ulong> FindVersionAsync(string key, CancellationToken token) =>
        _isLeased ? _grid.GetVersionAsync(key, token) : default;

    /// <summary>Returns the version that a key must keep until its new value is cached, or 0 if there is none.</summary>
    /// <remarks>
    /// An absent key can be written and be absent again without a trace, after a clear, an eviction or an expiry. It therefore gets a
    /// tombstone before the value is created (rule H3). The result is 0 if another write comes first.
    /// </remarks>
    private ValueTask<ulong> EnsureVersionAsync(string key, ulong found, EntryPolicy policy, CancellationToken token)
    {
        TimeSpan lifetime = policy.LocalLifetime(policy.Expiration);
        if (!_isLeased || found != 0 || (!policy.WritesToGrid && lifetime <= TimeSpan.Zero))
            return new(found);

        // A stored value replaces the tombstone, which must not stay for the value's lifetime if the factory fails.
        return _grid.AddTombstoneAsync(key, policy.WritesToGrid ? TimeSpan.Zero : lifetime, token);
    }

    /// <summary>Keeps an entry in memory that is current while its key has a version.</summary>
    private void Keep(string key, LocalCacheLevel<CachedEntry>.Stamp before, CachedEntry entry, ulong version, TimeSpan lifetime)
    {
        if (!_isLeased)
        {
            _entries.Put(key, before, entry, version, SizeOf(entry), lifetime);
        }
        else if (version != 0)
        {
            entry.Version = version;
            _entries.PutUnwatched(key, before, entry, version, SizeOf(entry), lifetime);
        }
    }

    /// <summary>Keeps an entry that is not written to the grid, given the version that its key had before the value was created.</summary>
    private void KeepOnlyLocally(
        string key, LocalCacheLevel<CachedEntry>.Stamp before, CachedEntry entry, ulong version, EntryPolicy policy) =>
        Keep(key, before, entry, _isLeased ? version : 0, policy.LocalLifetime(policy.Expiration));
}
