using System.Runtime.CompilerServices;
using Grid.Storage.Eviction;
using Grid.Storage.Pages;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Memory accounting, eviction candidates and idle entries. The store never removes entries itself.</summary>
public sealed partial class Keyspace
{
    /// <summary>The number of entries in one sample.</summary>
    internal const int SampleEntries = 16;

    private KeyActivity _activity;
    private VictimSampler? _victims;
    private MemoryReporter _memoryReporter;

    /// <summary>The memory used by the entries' slots, arrays and trees and by secondary indexes, without the hash index and free slots.</summary>
    public long EntryBytes => _contents is { } contents ? contents.Heap.UsedBytes + contents.Heap.LargeBytes + TreeBytes : 0;

    /// <summary>The record of key use, or null if the keyspace does not evict.</summary>
    internal KeyUsageTracker? Uses => _activity.Uses;

    /// <summary>Returns an entry's contribution to <see cref="EntryBytes"/>.</summary>
    /// <param name="keyLength">The key length, in bytes.</param>
    /// <param name="valueLength">The value length, in bytes.</param>
    /// <param name="expires">Whether it has an expiry.</param>
    public static int BytesOf(int keyLength, int valueLength, bool expires) => Record.NeedsArray(keyLength, valueLength)
        ? Record.LargeLength(keyLength, valueLength) + RecordHeap.ArrayHeaderBytes
        : SizeClasses.Units(SizeClasses.For(Record.SmallLength(keyLength, valueLength, expires))) << PagePool.UnitLog2;

    /// <summary>Starts or stops tracking key use, as <paramref name="policy"/> requires.</summary>
    public void TrackUses(EvictionPolicy policy)
    {
        _activity.TrackUses(policy, Entries, _store.Memory.UseClock);
        RequestMaintenance();
    }

    /// <summary>Records a read. Does nothing if use is not tracked.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Touch(ulong hash) => _activity.Touch(hash);

    /// <summary>Records a write.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void TouchWritten(ulong hash)
    {
        _activity.Uses?.NoteWritten(hash, Entries);
        _activity.Idle?.NoteWritten(hash, Entries);
        RequestMaintenance();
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
        _victims ??= new VictimSampler(this);
        VictimSearch search = _victims.Search(policy, except, isProtected, nowMs);
        key = search.Found ? search.Key : default;
        (hash, rank) = search.Found ? (search.Hash, search.Rank) : default;
        return search.Found;
    }

    /// <summary>Starts tracking idle time. Existing entries count as used now, unless the same timeout is already tracked.</summary>
    /// <param name="idleMs">The idle timeout for <see cref="FindIdle"/>, in milliseconds, or 0 to stop tracking.</param>
    public void TrackIdle(long idleMs)
    {
        _activity.TrackIdle(idleMs, Entries);
        RequestMaintenance();
    }

    /// <summary>Scans the next entries in hash order, at a pace that visits every entry often enough. Call it periodically.</summary>
    /// <param name="monotonicMs">The current monotonic time, in milliseconds.</param>
    /// <param name="nowMs">The current Unix time in milliseconds. Expired entries are left to <see cref="ShardStore.FindExpired"/>.</param>
    /// <param name="sink">Receives the entries that exceeded the timeout of <see cref="TrackIdle"/>. Its return value is ignored.</param>
    public void FindIdle(long monotonicMs, long nowMs, IExpiredSink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        if (_activity.Idle is { } idle)
            IdleSearch.Continue(this, idle, monotonicMs, nowMs, sink);
    }

    /// <summary>Releases all of the keyspace's memory. It must not be used afterward.</summary>
    internal void End()
    {
        _activity = default;
        Detach();
        ReportMemoryUsage();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ReportMemoryUsage() => _memoryReporter.Report(_store.Memory, _contents?.Heap.FreeBytes ?? 0, _activity.Bytes);
}
