namespace Grid.Replication.Pairs;

/// <summary>The limits on replication traffic from one silo to another.</summary>
internal sealed record PairBounds
{
    /// <summary>The queued and in-flight bytes of one link above which backpressure applies.</summary>
    public long LinkBytesMax { get; init; } = 4L << 20;

    /// <summary>The queued and in-flight bytes of all links above which backpressure applies.</summary>
    public long BytesMax { get; init; } = 64L << 20;

    /// <summary>The maximum size of a small item. Larger items use separate calls, so that they do not delay small ones.</summary>
    public int SmallItemBytesMax { get; init; } = 32 << 10;

    /// <summary>The maximum size of a call with small items. The other silo handles calls in order up to an encoded size of 256 KiB.</summary>
    public int SmallCallBytesMax { get; init; } = 240 << 10;

    /// <summary>The maximum size of a call that starts with a large item. One item always fits.</summary>
    public int LargeCallBytesMax { get; init; } = 1 << 20;

    /// <summary>The maximum number of items in a call.</summary>
    public int CallItemsMax { get; init; } = 1024;

    /// <summary>The maximum number of calls with small items in flight on an ordered connection.</summary>
    public int MaxPipelinedCalls { get; init; } = 32;

    /// <summary>The maximum number of calls with small items in flight without an ordered connection.</summary>
    public int SmallCallsMax { get; init; } = 4;

    /// <summary>The maximum number of calls with large items in flight.</summary>
    public int LargeCallsMax { get; init; } = 2;

    /// <summary>
    /// The time that the latest call must be in flight before another can start, without an ordered connection. While calls complete
    /// faster, items are coalesced into the next call, which lowers the cost per item.
    /// </summary>
    public TimeSpan SecondCallAfter { get; init; } = TimeSpan.FromMilliseconds(1);

    /// <summary>The initial delay before a failed call is retried. It doubles with each consecutive failure.</summary>
    public TimeSpan PauseMin { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>The maximum retry delay.</summary>
    public TimeSpan PauseMax { get; init; } = TimeSpan.FromMilliseconds(200);
}
