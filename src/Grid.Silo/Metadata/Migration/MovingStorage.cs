using System.Collections.Concurrent;
using Orleans.Storage;

namespace Grid.Silo.Metadata.Migration;

/// <summary>
/// Metadata storage that supports live migration to another store. Each record is migrated separately by compare-and-set and leaves a
/// marker. A silo that finds the marker uses the next store for that record from then on.
/// </summary>
/// <remarks>
/// <para>A record that was read before its migration can still be written. The marker holds the copy's ETag, so the write is redirected and
/// fails only if another writer was first.</para>
/// <para>Any number of silos may migrate a record concurrently, and each may crash at any point. The destination is read before the source,
/// so the copy fails if the destination has changed since. The marker replaces exactly the version that was copied. Once a marker exists, a
/// stale copy therefore cannot overwrite later writes. Thread-safe; caches one marker per record.</para>
/// </remarks>
/// <param name="present">The current store.</param>
/// <param name="next">The destination store, or null if there is none.</param>
internal sealed class MovingStorage(IGrainStorage present, NextRecords? next) : IGrainStorage
{
    /// <summary>The prefix for the next store's ETags, because the ETags of both stores can look alike.</summary>
    private const string NextTag = "next ";

    private readonly ConcurrentDictionary<GrainId, RecordMark> _moved = new();

    /// <summary>The current store.</summary>
    public IGrainStorage Present => present;

    /// <exception cref="OrleansConfigurationException">The record is in a store that this silo is not configured for.</exception>
    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        if (!_moved.ContainsKey(grainId))
        {
            await present.ReadStateAsync(stateName, grainId, grainState, cancellationToken).ConfigureAwait(false);
            if (!Follow(grainId, grainState.State))
                return;
        }

        GrainState<T> there = new();
        await next!.Storage.ReadStateAsync(stateName, grainId, there, cancellationToken).ConfigureAwait(false);
        (grainState.State, grainState.ETag, grainState.RecordExists) = (there.State, there.ETag is { Length: > 0 } tag ? NextTag + tag : null, there.RecordExists);
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        if (!_moved.ContainsKey(grainId))
        {
            try
            {
                await present.WriteStateAsync(stateName, grainId, grainState, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (InconsistentStateException) when (next is not null)
            {
                if (!await HasMovedAsync<T>(stateName, grainId, cancellationToken).ConfigureAwait(false))
                    throw;
            }
        }

        GrainState<T> there = new(grainState.State, TagThere(grainId, grainState.ETag)) { RecordExists = grainState.RecordExists };
        await next!.Storage.WriteStateAsync(stateName, grainId, there, cancellationToken).ConfigureAwait(false);
        (grainState.ETag, grainState.RecordExists) = (NextTag + there.ETag, true);
    }

    /// <summary>Migrates one record.</summary>
    /// <returns>False if the record does not exist.</returns>
    public async Task<bool> MoveAsync<T>(string stateName, GrainId grainId, CancellationToken cancellation)
        where T : class, IMovable
    {
        while (!_moved.ContainsKey(grainId))
        {
            cancellation.ThrowIfCancellationRequested();
            GrainState<T> there = new(), here = new();
            await next!.Storage.ReadStateAsync(stateName, grainId, there, cancellation).ConfigureAwait(false);
            await present.ReadStateAsync(stateName, grainId, here, cancellation).ConfigureAwait(false);
            if (Follow(grainId, here.State))
                return true;
            if (here.State is not { IsThere: true } record)
                return false;
            try
            {
                // A store that the record has left before still has its marker, which can have the record's version.
                if (!there.RecordExists || there.State is not { Mark: null } copy || !record.IsSameAs(copy))
                {
                    there.State = record;
                    await next.Storage.WriteStateAsync(stateName, grainId, there, cancellation).ConfigureAwait(false);
                }

                here.State = (T)record.ReplacedBy(new RecordMark(next.Name, here.ETag!, there.ETag!));
                await present.WriteStateAsync(stateName, grainId, here, cancellation).ConfigureAwait(false);
                return Follow(grainId, here.State);
            }
            catch (InconsistentStateException)
            {
                // The record was written concurrently, or another silo is migrating it. Read it again.
            }
        }

        return true;
    }

    /// <summary>Returns whether a record has been migrated.</summary>
    public async Task<bool> HasMovedAsync<T>(string stateName, GrainId grainId, CancellationToken cancellation)
    {
        if (_moved.ContainsKey(grainId))
            return true;
        GrainState<T> found = new();
        await present.ReadStateAsync(stateName, grainId, found, cancellation).ConfigureAwait(false);
        return Follow(grainId, found.State);
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException("Records are replaced, never cleared.");

    Task IGrainStorage.ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    Task IGrainStorage.WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    private bool Follow(GrainId grainId, object? found)
    {
        if (found is not IMovable { Mark: { } mark })
            return false;
        if (next is null || mark.Store != next.Name)
            throw new OrleansConfigurationException($"{new TableMark(mark.Store, HasMoved: true, "").Reason}.");
        _moved[grainId] = mark;
        return true;
    }

    /// <summary>Maps an ETag from either store to the next store's ETag. Returns null if there was no record.</summary>
    private string? TagThere(GrainId grainId, string? tag)
    {
        if (string.IsNullOrEmpty(tag))
            return null;
        if (tag.StartsWith(NextTag, StringComparison.Ordinal))
            return tag[NextTag.Length..];
        return tag == _moved[grainId].Tag ? _moved[grainId].CopyTag : throw new InconsistentStateException($"{grainId} has been changed by another writer.", "moved", tag);
    }
}
