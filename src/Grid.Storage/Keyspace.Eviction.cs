using System.Runtime.CompilerServices;
using Grid.Storage.Eviction;
using Grid.Storage.Pages;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Memory accounting and eviction candidates. The store never evicts entries itself.</summary>
public sealed partial class Keyspace
{
    /// <summary>The number of entries in one sample.</summary>
    internal const int SampleEntries = 16;

    /// <summary>The maximum number of samples taken while none contains a candidate.</summary>
    private const int SamplesMax = 16;

    /// <summary>
    /// If few entries have an expiry, the search samples this multiple of their average spacing, up to about 16,000 entries.
    /// </summary>
    private const int RareTimes = 8;
    private const int SamplesOfRareMax = 1024;

    /// <summary>The change in bytes at which the process-wide counter is updated, to avoid contention on every write.</summary>
    private const long MaxUnreportedBytes = 16 << 10;

    private KeyUsageTracker? _uses;
    private VictimSearch? _search;
    private ulong _sampledTo;
    private long _reportedFreeBytes;
    private long _reportedUsageBytes;

    /// <summary>The memory used by the entries' slots, arrays and trees and by secondary indexes, without the hash index and free slots.</summary>
    public long EntryBytes => _contents is { } contents ? contents.Heap.UsedBytes + contents.Heap.LargeBytes + TreeBytes : 0;

    /// <summary>The record of key use, or null if the keyspace does not evict.</summary>
    internal KeyUsageTracker? Uses => _uses;

    /// <summary>Returns an entry's contribution to <see cref="EntryBytes"/>.</summary>
    /// <param name="keyLength">The key length, in bytes.</param>
    /// <param name="valueLength">The value length, in bytes.</param>
    /// <param name="expires">Whether it has an expiry.</param>
    public static int BytesOf(int keyLength, int valueLength, bool expires) => Record.NeedsArray(keyLength, valueLength)
        ? Record.LargeHeaderBytes + keyLength + valueLength + RecordHeap.ArrayHeaderBytes
        : SizeClasses.Units(SizeClasses.For(Record.SmallLength(keyLength, valueLength, expires))) << PagePool.UnitLog2;

    /// <summary>Starts or stops tracking key use, as <paramref name="policy"/> requires.</summary>
    public void TrackUses(EvictionPolicy policy)
    {
        if (policy == EvictionPolicy.None)
            _uses = null;
        else if (_uses?.Policy != policy)
            _uses = new KeyUsageTracker(policy, Entries, _store.Memory.UseClock);
    }

    /// <summary>Records a read. Does nothing if use is not tracked.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Touch(ulong hash)
    {
        _uses?.Touch(hash);
        _idle?.Touch(hash);
    }

    /// <summary>Records a write.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void TouchWritten(ulong hash)
    {
        _uses?.NoteWritten(hash, Entries);
        _idle?.NoteWritten(hash, Entries);
    }

    /// <summary>Finds the best eviction candidate in the next sample of entries, in hash order.</summary>
    /// <param name="policy">The eviction policy, other than <see cref="EvictionPolicy.None"/>.</param>
    /// <param name="except">The hash of a key that must not be evicted.</param>
    /// <param name="nowMs">The current Unix time in milliseconds. Expired entries are evicted first.</param>
    /// <param name="key">The candidate's key, valid until the next call even if the entry is deleted.</param>
    /// <param name="hash">The key's hash.</param>
    /// <returns>False if no candidate was found.</returns>
    public bool TryFindVictim(EvictionPolicy policy, ulong except, long nowMs, out ReadOnlySpan<byte> key, out ulong hash) =>
        TryFindVictim(policy, except, isProtected: null, nowMs, out key, out hash, out _);

    /// <summary>Finds a candidate whose hash is neither <paramref name="except"/> nor matched by <paramref name="isProtected"/>.</summary>
    internal bool TryFindVictim(
        EvictionPolicy policy, ulong except, Predicate<ulong>? isProtected, long nowMs,
        out ReadOnlySpan<byte> key, out ulong hash, out VictimRank rank)
    {
        VictimSearch search = _search ??= new VictimSearch();
        search.Begin(policy, _uses, except, isProtected, nowMs);
        int samplesMax = SamplesFor(policy);

        // The first sample can be short or empty if it reached the end of the keyspace.
        for (int samples = 0; samples < samplesMax && (!search.Found || (samples < 2 && search.Seen < SampleEntries / 2)); samples++)
            _sampledTo = Scan(_sampledTo, SampleEntries, int.MaxValue, 0, search);
        key = search.Found ? search.Key : default;
        (hash, rank) = search.Found ? (search.Hash, search.Rank) : default;
        return search.Found;
    }

    private int SamplesFor(EvictionPolicy policy)
    {
        long entries = Entries, mayGo = policy == EvictionPolicy.SoonestToExpire ? _contents?.EntriesWithExpiry ?? 0 : entries;
        return mayGo == 0 ? 0 : (int)Math.Clamp(RareTimes * entries / mayGo / SampleEntries, SamplesMax, SamplesOfRareMax);
    }

    /// <summary>Releases all of the keyspace's memory. It must not be used afterward.</summary>
    internal void End()
    {
        _uses = null;
        _idle = null;
        Detach();
        ReportMemoryUsage();
    }

    /// <summary>Shrinks the use tables, which are still sized for the peak entry count, after the keyspace is emptied.</summary>
    private void ForgetUses()
    {
        if (_uses is { } uses)
            _uses = new KeyUsageTracker(uses.Policy, entries: 0, _store.Memory.UseClock);
        if (_idle is { } idle)
            _idle = new IdleTracker(idle.IdleMs, entries: 0);
    }

    /// <summary>Updates the memory budget. The pool counts whole pages, so this subtracts free slots and adds the use tables.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ReportMemoryUsage()
    {
        long free = _contents?.Heap.FreeBytes ?? 0, uses = (_uses?.Bytes ?? 0) + (_idle?.Bytes ?? 0);
        if ((free, uses) == (_reportedFreeBytes, _reportedUsageBytes))
            return;
        _store.Memory.Take(uses - _reportedUsageBytes - free + _reportedFreeBytes);
        (_reportedFreeBytes, _reportedUsageBytes) = (free, uses);
    }
}
