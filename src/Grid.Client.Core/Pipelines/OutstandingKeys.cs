using System.IO.Hashing;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>The outstanding calls of a client that a read of a key must follow.</summary>
internal enum EarlierCalls
{
    None,

    /// <summary>Only reads that fill the leased cache. They return the cached value if a later read does.</summary>
    Fills,
    Any,
}

/// <summary>Tracks the keys that the outstanding operations of a pipeline can touch, so that the reads of other keys can pass them.</summary>
/// <remarks>
/// Each slot has the number of the latest operation on any of its keys, so ending an operation needs no update. Keys share slots, so an
/// unused key can seem used. The pipeline's lock guards the changes, except for the direct reads, and any thread can call <see cref="Find"/>.
/// </remarks>
internal sealed class OutstandingKeys
{
    private const int Slots = 256;

    private long[]? _usedAt;
    private long[]? _filledAt;
    private int[]? _directReads;

    /// <summary>The latest operation that may touch any key.</summary>
    private long _wideAt;

    /// <summary>The operations with lower numbers have ended, and can no longer take effect.</summary>
    private long _settledBelow = 1;
    private bool _wasUncertain;

    /// <summary>The low bits of the hash select the shard, so the keys of one shard have them in common.</summary>
    public static int SlotOf(ReadOnlySpan<byte> key) => (int)((XxHash3.HashToUInt64(key) >> 40) % Slots);

    /// <summary>Records an operation whose keys need not be known, because its client answers no reads itself.</summary>
    public void AddUnknown(long number) => Volatile.Write(ref _wideAt, Math.Max(_wideAt, number));

    public void Add(PendingOperation operation, in Operation data, long number)
    {
        // The claims of CrossShardOrder cover a call on several shards.
        if (data.Scope == OperationScope.Independent || data.Kind is OperationKind.Scan or OperationKind.Statistics)
            return;
        Mark(ref operation.FollowsCache ? ref _filledAt : ref _usedAt, data.Key, number);
        if (operation.Order?.AllKeys is { } keys)
        {
            foreach (CallKey key in keys)
                Mark(ref _usedAt, key.Key, number);
        }
        else if (data.IsWrite && data.Scope != OperationScope.Key)
        {
            AddUnknown(number);
        }
    }

    /// <summary>Counts a direct read that starts or ends. Thread-safe.</summary>
    public void CountDirectRead(int slot, int change) =>
        Interlocked.Add(ref LazyInitializer.EnsureInitialized(ref _directReads, static () => new int[Slots])[slot], change);

    /// <summary>Releases the keys of the operations that have ended.</summary>
    /// <param name="state">The pipeline.</param>
    /// <param name="isUncertain">Whether an operation outside of its batches can still take effect, possibly under a new number.</param>
    public void Settle(PipelineState state, bool isUncertain)
    {
        if (isUncertain)
        {
            _wasUncertain = true;
            return;
        }

        if (_wasUncertain)
            AddUnknown(state.Queue.NextOperation - 1);
        _wasUncertain = false;
        Volatile.Write(ref _settledBelow, state.OldestPending);
    }

    /// <summary>Returns the calls that may use a key.</summary>
    public EarlierCalls Find(ReadOnlySpan<byte> key)
    {
        // A direct read that comes back is marked before it stops being counted.
        int slot = SlotOf(key);
        if (Volatile.Read(ref _directReads) is { } reads && Volatile.Read(ref reads[slot]) > 0)
            return EarlierCalls.Any;
        long settledBelow = Volatile.Read(ref _settledBelow);
        if (Volatile.Read(ref _wideAt) >= settledBelow || LatestOf(ref _usedAt, slot) >= settledBelow)
            return EarlierCalls.Any;
        return LatestOf(ref _filledAt, slot) >= settledBelow ? EarlierCalls.Fills : EarlierCalls.None;
    }

    private static long LatestOf(ref long[]? numbers, int slot) => Volatile.Read(ref numbers) is { } known ? Volatile.Read(ref known[slot]) : 0;

    private static void Mark(ref long[]? numbers, ReadOnlySpan<byte> key, long number)
    {
        if (numbers is null)
            Volatile.Write(ref numbers, new long[Slots]);
        ref long latest = ref numbers[SlotOf(key)];
        Volatile.Write(ref latest, Math.Max(latest, number));
    }
}
