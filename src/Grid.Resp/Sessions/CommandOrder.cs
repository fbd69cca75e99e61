using Grid.Formats.Ordering;

namespace Grid.Resp.Sessions;

/// <summary>When a call can start without overtaking a call that it must follow.</summary>
internal enum CallStart
{
    Now,

    /// <summary>Now, if it states the whole shard as its scope. All the calls that it must follow are in that shard.</summary>
    InShardOrder,

    Later,
}

/// <summary>Tracks a connection's calls in flight, and decides whether the next one can start.</summary>
/// <remarks>
/// <see cref="ShardCall.MustFollow"/> decides which calls are ordered, and this type decides who keeps that order. The shard keeps it
/// for calls with one route, and for a call that states a wide scope. Any other call waits here. Not thread-safe.
/// </remarks>
/// <param name="unordered">Counts the connection while its writes can overtake each other.</param>
internal sealed class CommandOrder(UnorderedWriters unordered)
{
    private readonly List<ShardCall> _calls = [];
    private int _wide;
    private int _writes;

    /// <summary>The slot in which <see cref="UnorderedWriters"/> counts the connection, or null.</summary>
    private int? _unorderedSlot;

    /// <summary>The command of all writes in flight, or null if they may differ.</summary>
    private string? _onlyWrite;

    public bool IsEmpty => _calls.Count == 0;

    public bool HasWrites => _writes > 0;

    /// <summary>Whether a call in flight touches keys other than its routing key.</summary>
    public bool HasWide => _wide > 0;

    /// <summary>The total size of the requests.</summary>
    public long Bytes { get; private set; }

    /// <summary>Decides when a call can start, and counts the connection as unordered if its writes may then overtake each other.</summary>
    /// <param name="call">The next call.</param>
    /// <param name="ordersAllWrites">Whether every write must follow all earlier ones.</param>
    public CallStart Admit(ShardCall call, bool ordersAllWrites)
    {
        if (call.IsWrite && HasWrites && !ordersAllWrites)
            _unorderedSlot ??= unordered.Add();

        bool followsWrites = call.IsWrite && HasWrites && (ordersAllWrites || (call.IsInsertion && call.Command != _onlyWrite));
        if (_wide == 0 && !call.IsWide && !followsWrites)
            return CallStart.Now;
        CallStart start = CallStart.Now;
        foreach (ShardCall earlier in _calls)
        {
            if (call.HasSameRoute(earlier))
                continue;
            bool isLaterWrite = followsWrites && (ordersAllWrites || MayWriteValueFor(earlier, call));
            if (!call.MustFollow(earlier, isLaterWrite ? PlaceAccess.Writes : PlaceAccess.None))
                continue;

            // Named keys of two commands often span shards, and a transaction with a wide scope would hold up its whole shard.
            if (!call.SharesPipelineWith(earlier) || (!call.IsBarrier && (call.IsWide || call.MustFollow(earlier))))
                return CallStart.Later;
            start = CallStart.InShardOrder;
        }

        return start;
    }

    public void Add(ShardCall call)
    {
        if (call.IsWrite)
            _onlyWrite = !HasWrites || _onlyWrite == call.Command ? call.Command : null;
        call.Index = _calls.Count;
        _calls.Add(call);
        Count(call, 1);
    }

    public void Remove(ShardCall call)
    {
        ShardCall last = _calls[call.Index] = _calls[^1];
        last.Index = call.Index;
        _calls.RemoveAt(_calls.Count - 1);
        Count(call, -1);
        if (_unorderedSlot is not { } slot || HasWrites)
            return;
        _unorderedSlot = null;
        unordered.Remove(slot);
    }

    /// <summary>A run of one command is a bulk load or a fan-out, which would lose its pipelining.</summary>
    private static bool MayWriteValueFor(ShardCall earlier, ShardCall insertion) => earlier.Command != insertion.Command && !earlier.IsTake;

    private void Count(ShardCall call, int sign)
    {
        _wide += call.IsWide ? sign : 0;
        _writes += call.IsWrite ? sign : 0;
        Bytes += sign * call.RequestBytes;
    }
}
