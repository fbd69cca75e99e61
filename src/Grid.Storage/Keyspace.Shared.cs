using System.Buffers;

namespace Grid.Storage;

/// <summary>The members that any thread can use. See <see cref="SharedReader"/>.</summary>
public sealed partial class Keyspace
{
    private ulong _removedAt;

    /// <summary>The version of the latest delete or clear, which is set before that mutation becomes visible. Thread-safe.</summary>
    internal ulong RemovedAt
    {
        get => Volatile.Read(ref _removedAt);
        private set => Volatile.Write(ref _removedAt, value);
    }

    /// <summary>Looks up a key from any thread and copies its value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="nowMs">Unix milliseconds.</param>
    /// <param name="value">Receives the value if the entry is found. Pass null to skip the copy.</param>
    /// <param name="version">The entry's version.</param>
    /// <param name="expiryMs">Its expiry in Unix milliseconds; 0 = none.</param>
    /// <returns><see cref="SharedReadStatus.Busy"/> if <see cref="StorageOptions.SharedReadAttemptsMax"/> attempts conflicted with
    /// writes, or if the entry is a collection.</returns>
    public SharedReadStatus TryReadShared(
        ReadOnlySpan<byte> key, ulong hash, long nowMs, IBufferWriter<byte>? value, out ulong version, out long expiryMs)
    {
        (version, expiryMs) = (0, 0);
        for (int attempt = 0; attempt < _store.Options.SharedReadAttemptsMax; attempt++)
        {
            if (attempt > 0)
                Thread.SpinWait(1 << Math.Min(attempt, 6));
            SharedLookup result = LookupShared(key, hash, out SharedEntry entry);
            if (result == SharedLookup.Collection)
                break;
            bool isFound = result == SharedLookup.Found && !entry.IsExpiredAt(nowMs);
            if (result == SharedLookup.Torn || (isFound && value is not null && !TryCopy(entry, value)))
                continue;
            CountSharedRead(hash, isFound);
            (version, expiryMs) = (entry.Version, entry.ExpiryUnixMs);
            return isFound ? SharedReadStatus.Found : SharedReadStatus.NotFound;
        }

        return SharedReadStatus.Busy;
    }

    /// <summary>Counts a read that <see cref="LookupShared"/> served, and records the use of its key. Callable from any thread.</summary>
    internal void CountSharedRead(ulong hash, bool isFound)
    {
        _sharedCounters.Count(isFound);
        if (isFound)
            Touch(hash);
    }

    /// <summary>The counts of <see cref="CountSharedRead"/>.</summary>
    internal ref SharedCounters SharedReads => ref _sharedCounters;

    /// <summary>Makes one attempt to look up a key from any thread.</summary>
    internal SharedLookup LookupShared(scoped ReadOnlySpan<byte> key, ulong hash, out SharedEntry found) =>
        _sharedReader.Lookup(ref _contents, key, hash, out found);

    /// <summary>Like <see cref="PrefetchSlot"/> for each hash, but callable from any thread.</summary>
    internal void PrefetchSlotsShared(ReadOnlySpan<ulong> hashes) => _sharedReader.PrefetchSlots(Volatile.Read(ref _contents), hashes);

    /// <summary>Like <see cref="PrefetchRecord"/> for each hash, but callable from any thread.</summary>
    internal void PrefetchRecordsShared(ReadOnlySpan<ulong> hashes) => _sharedReader.PrefetchRecords(Volatile.Read(ref _contents), hashes);

    private static bool TryCopy(in SharedEntry entry, IBufferWriter<byte> value)
    {
        entry.Value.CopyTo(value.GetSpan(entry.Value.Length));
        if (!entry.IsUnchanged)
            return false;
        value.Advance(entry.Value.Length);
        return true;
    }
}
