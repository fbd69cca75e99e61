namespace Grid.Client.Feeds;

/// <summary>Lets a client's feeds take turns while no shard responds, so that an outage costs the same for any number of shards.</summary>
/// <remarks>Thread-safe. The first response lets all feeds retry.</remarks>
internal sealed class FeedRetries
{
    public const int TurnMs = 500;

    /// <summary>A shard responds at least this often, even without changes.</summary>
    public const int MaxSilenceMs = ShardFeed.WaitMs + 1000;

    private const long Never = long.MinValue / 2;

    private long _respondedAtMs = Never;
    private long _turnAtMs = Never;

    public void OnResponse(long nowMs) => Volatile.Write(ref _respondedAtMs, nowMs);

    /// <summary>Returns whether a feed that has failed may poll now.</summary>
    public bool TryTakeTurn(long nowMs)
    {
        if (nowMs - Volatile.Read(ref _respondedAtMs) < MaxSilenceMs)
            return true;
        long turnAtMs = Volatile.Read(ref _turnAtMs);
        return nowMs - turnAtMs >= TurnMs && Interlocked.CompareExchange(ref _turnAtMs, nowMs, turnAtMs) == turnAtMs;
    }
}
