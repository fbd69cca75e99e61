namespace Grid.Resp.Sessions;

/// <summary>Tracks a connection's calls in flight, and decides whether the next one can start without overtaking any of them.</summary>
/// <remarks>
/// Calls with the same routing key take effect in order. All connections share one client, so a call states only that key as its scope: a
/// wider one would hold up other connections while it waits. A call therefore waits here if it may share a key with an earlier one that has
/// another routing key. A barrier may use any key of any shard. Not thread-safe.
/// </remarks>
internal sealed class CommandOrder
{
    private readonly List<ShardCall> _calls = [];
    private int _wide;
    private int _writes;

    public bool IsEmpty => _calls.Count == 0;

    public bool HasWrites => _writes > 0;

    /// <summary>The total size of the requests.</summary>
    public long Bytes { get; private set; }

    public bool MayStart(ShardCall call)
    {
        if (_wide == 0 && !call.IsWide)
            return true;
        foreach (ShardCall earlier in _calls)
        {
            if ((call.IsWrite || earlier.IsWrite) && !call.HasSameRoute(earlier) && call.Overlaps(earlier))
                return false;
        }

        return true;
    }

    public void Add(ShardCall call)
    {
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
    }

    private void Count(ShardCall call, int sign)
    {
        _wide += call.IsWide ? sign : 0;
        _writes += call.IsWrite ? sign : 0;
        Bytes += sign * call.RequestBytes;
    }
}
