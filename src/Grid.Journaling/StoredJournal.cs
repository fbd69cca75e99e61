using System.Buffers;
using Grid.Client;

namespace Grid.Journaling;

/// <summary>
/// The entries of one journal: a header, and a list of segments that together are its content. Every change is one batch on the condition
/// that the header's version is unchanged.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class StoredJournal(JournalKeyspace keyspace, string id)
{
    /// <summary>The limit of one append or snapshot, which must fit into one request.</summary>
    public const int MaxWriteBytes = 60 * 1024 * 1024;

    private const int MaxSegmentBytes = 256 * 1024;
    private const int MaxPageBytes = 16 * 1024 * 1024;

    /// <summary>The limit of attempts that fail because another caller has changed the journal in between.</summary>
    private const int MaxConflicts = 1000;

    private readonly byte[] _headerKey = JournalKeys.HeaderOf(id);
    private readonly GridList<byte[]> _segments = keyspace.Entries.Bytes.GetList<byte[]>(JournalKeys.SegmentsOf(id));

    public string Id => id;

    /// <summary>Copies the bytes of a write into segments.</summary>
    /// <exception cref="InvalidOperationException">The write is too large.</exception>
    public byte[][] Split(ReadOnlySequence<byte> bytes)
    {
        if (bytes.Length > MaxWriteBytes)
        {
            throw new InvalidOperationException(
                $"Journal '{id}' was not written, because {bytes.Length} bytes exceed the limit of 60 MiB for an append or a snapshot. " +
                "Divide the state among more grains, or the jobs among more shards.");
        }

        List<byte[]> segments = [];
        for (long start = 0; start < bytes.Length; start += MaxSegmentBytes)
            segments.Add(bytes.Slice(start, Math.Min(MaxSegmentBytes, bytes.Length - start)).ToArray());
        return [.. segments];
    }

    /// <summary>Returns the header, or null if the journal does not exist.</summary>
    public async ValueTask<JournalHeader?> ReadHeaderAsync(CancellationToken cancellationToken) =>
        (await ReadVersionedHeaderAsync(cancellationToken).ConfigureAwait(false)).Header;

    /// <summary>Returns the header and the segments as of one moment.</summary>
    /// <exception cref="InvalidDataException">The segments do not match the header.</exception>
    public async ValueTask<(JournalHeader? Header, List<byte[]> Segments)> ReadAsync(CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < MaxConflicts; attempt++)
        {
            (JournalHeader? header, ulong version) = await ReadVersionedHeaderAsync(cancellationToken).ConfigureAwait(false);
            if (await TryReadSegmentsAsync(header, version, cancellationToken).ConfigureAwait(false) is { } segments)
                return (header, segments);
        }

        throw TooManyConflicts();
    }

    /// <summary>Applies a change exactly once.</summary>
    /// <param name="plan">
    /// Returns the change for the current header, or null for none. It runs again if another caller changes the journal in the meantime.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. A write that was already sent may still take effect.</param>
    /// <returns>The header after the change, and whether there was a change.</returns>
    /// <exception cref="GridIndeterminateException">The change may have been applied.</exception>
    public async ValueTask<(JournalHeader? Header, bool Written)> ChangeAsync(
        Func<JournalHeader?, JournalWrite?> plan, CancellationToken cancellationToken)
    {
        await keyspace.EnsureKeepsEntriesAsync(id, cancellationToken).ConfigureAwait(false);
        for (int attempt = 0; attempt < MaxConflicts; attempt++)
        {
            (JournalHeader? header, ulong version) = await ReadVersionedHeaderAsync(cancellationToken).ConfigureAwait(false);
            if (plan(header) is not { } write)
                return (header, false);
            if (await TryWriteAsync(write, version, cancellationToken).ConfigureAwait(false))
                return (write.After, true);
        }

        throw TooManyConflicts();
    }

    private async ValueTask<(JournalHeader? Header, ulong Version)> ReadVersionedHeaderAsync(CancellationToken cancellationToken)
    {
        GridEntry<byte[]> entry = await keyspace.Retries
            .RunAsync(id, () => keyspace.Entries.GetEntryAsync(_headerKey, default, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        return entry.Found ? (JournalHeader.Parse(entry.Value, id), entry.Version) : (null, 0);
    }

    /// <summary>Returns the segments, or null if the header no longer has the version.</summary>
    private async ValueTask<List<byte[]>?> TryReadSegmentsAsync(JournalHeader? header, ulong version, CancellationToken cancellationToken)
    {
        int expectedCount = header?.Segments ?? 0;
        long expectedBytes = header?.Bytes ?? 0;

        // The pages reach beyond the expected end, so that they reveal segments whose header is missing or outdated.
        int pageSize = expectedBytes <= MaxPageBytes ? expectedCount + 1 : MaxPageBytes / MaxSegmentBytes;
        List<byte[]> segments = [];
        byte[][]? page;
        do
        {
            page = await keyspace.Retries.RunAsync(id, ReadPageAsync, cancellationToken).ConfigureAwait(false);
            if (page is null)
                return null;
            segments.AddRange(page);
        }
        while (page.Length == pageSize && segments.Count <= expectedCount);

        long bytes = segments.Sum(static segment => (long)segment.Length);
        if (segments.Count != expectedCount || bytes != expectedBytes)
        {
            throw new InvalidDataException(
                $"Journal '{id}' in keyspace '{keyspace.Entries.Name}' is corrupt: {segments.Count} segments of {bytes} bytes were " +
                $"read, but {expectedCount} of {expectedBytes} bytes were written. Restore it from a backup, or delete both of its keys.");
        }

        return segments;

        async ValueTask<byte[][]?> ReadPageAsync()
        {
            long start = segments.Count;
            GridBatch batch = new();
            batch.RequireVersion(keyspace.Entries, _headerKey, version);
            GridBatchValue<byte[][]> range = batch.Add(_segments, list => list.RangeAsync(start, start + pageSize - 1));
            GridBatchResult result = await batch.ExecuteAsync(default, cancellationToken).ConfigureAwait(false);
            return result.Applied ? range.Value : null;
        }
    }

    /// <summary>Returns false if the write was not applied because the header no longer has the version.</summary>
    private async ValueTask<bool> TryWriteAsync(JournalWrite write, ulong version, CancellationToken cancellationToken)
    {
        GridIndeterminateException? unknown = null;
        try
        {
            // After an unknown outcome, the same batch is sent again. Its condition lets at most one of the attempts apply. If it fails,
            // it also waits until the earlier attempt is as durable as requested, which a read would not.
            if (await keyspace.Retries.RunAsync(id, SendAsync, cancellationToken).ConfigureAwait(false))
                return true;
            if (unknown is null)
                return false;
            if (write.WasApplied(await ReadHeaderAsync(cancellationToken).ConfigureAwait(false)) is { } wasApplied)
                return wasApplied;
        }
        catch (GridException error) when (unknown is not null)
        {
            // The last exception can say that nothing was applied, which is true only of the last attempt.
            throw UnknownOutcome(error);
        }

        throw UnknownOutcome(unknown);

        async ValueTask<bool> SendAsync()
        {
            try
            {
                return (await CreateBatch(write, version).ExecuteAsync(default, cancellationToken).ConfigureAwait(false)).Applied;
            }
            catch (GridIndeterminateException error)
            {
                unknown = error;
                throw;
            }
        }
    }

    private GridBatch CreateBatch(JournalWrite write, ulong version)
    {
        GridBatch batch = new();
        batch.RequireVersion(keyspace.Entries, _headerKey, version);
        if (write.After is null)
            batch.Delete(keyspace.Entries, _headerKey);
        else
            batch.Set(keyspace.Entries, _headerKey, write.After.ToJson());
        if (write.RemovesSegments)
            batch.Add(_segments, static list => list.DeleteAsync());
        if (write.Segments.Length > 0)
            batch.Add(_segments, list => list.PushManyAsync(write.Segments));
        return batch;
    }

    private GridIndeterminateException UnknownOutcome(GridException cause) =>
        new($"A write of journal '{id}' may have been applied. Read the journal before you write it again. {cause.Message}", cause);

    private GridConflictException TooManyConflicts() =>
        new($"Other callers changed journal '{id}' during each of {MaxConflicts} attempts. Nothing was written. Try again.");
}
