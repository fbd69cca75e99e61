using Grid.Storage;
using Grid.Storage.Retention;

namespace Grid.Replication.Fetching;

/// <summary>The fetch of one value that is not in memory.</summary>
/// <remarks>
/// Its source sets <see cref="Value"/> or <see cref="Error"/>, or neither if the key does not exist, and then passes it back.
/// </remarks>
internal sealed class Fetch(string keyspace, byte[] key, ulong hash, long startedAtMs) : KeyState(key, hash)
{
    public string Keyspace => keyspace;

    /// <summary>The time on the monotonic clock.</summary>
    public long StartedAtMs => startedAtMs;

    public byte[]? Value { get; set; }

    public string? Error { get; set; }

    /// <summary>The ledger's first round after the value began to wait for memory, or 0.</summary>
    public long LedgerRound { get; set; }

    /// <summary>What operations on the key get after the fetch has failed.</summary>
    public Obstacle? Failure { get; set; }

    /// <summary>The end of the time for which an absence or a failure is kept, or 0 while the fetch is running.</summary>
    public long KeptUntilMs { get; set; }

    /// <summary>The limit for renewals of <see cref="KeptUntilMs"/>.</summary>
    public long RenewableUntilMs { get; set; }
}

/// <summary>
/// The keys of a keyspace that a primary is fetching, or has recently failed to find. It makes all callers share one fetch, and keeps a
/// fetched value from replacing a newer one. It does not know where the values come from.
/// </summary>
/// <param name="store">The shard's store.</param>
/// <param name="keyspace">The keyspace.</param>
/// <param name="start">Starts a fetch without waiting for it. Every fetch must reach <see cref="End"/>, unless the term ends.</param>
/// <param name="isAbandoned">Returns whether the table's owner has stopped calling <see cref="Prune"/>.</param>
internal sealed class FetchTable(ShardStore store, string keyspace, Action<Fetch> start, Func<bool> isAbandoned)
    : ShardCache(store, store.Memory.Retained.StoreMisses)
{
    /// <summary>The time in which every deferred operation is sent again, and so sees an outcome that is not in the store.</summary>
    public const int MinKeptMs = 250;

    /// <summary>Further misses are deferred without a fetch.</summary>
    private const int MaxRunning = 8192;

    private const int MaxRenewalMs = 5000;
    private const int MaxKeptBytes = 4 << 20;
    private const int OverheadBytes = 200;

    private static readonly Obstacle Fetching = Obstacle.Deferral("its key is being loaded", retryMs: 1);

    private readonly KeyTable<Fetch> _current = new();
    private readonly PriorityQueue<Fetch, long> _kept = new();
    private int _running;

    /// <summary>The number of fetches that have not ended.</summary>
    public int Running => _running;

    /// <summary>Returns whether a recent fetch has shown that a key does not exist.</summary>
    public bool IsAbsent(ReadOnlySpan<byte> key, ulong hash, long nowMs) =>
        _current.Find(key, hash) is { Failure: null } fetch && nowMs < fetch.KeptUntilMs;

    /// <summary>Fetches a key unless that is in progress or has just ended. Returns what an operation that needs the key gets.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="nowMs">The time on the monotonic clock.</param>
    /// <param name="hasStarted">Whether this call has started a fetch.</param>
    public Obstacle Demand(ReadOnlySpan<byte> key, ulong hash, long nowMs, out bool hasStarted)
    {
        hasStarted = false;
        if (_current.Find(key, hash) is { } known)
        {
            // The retries of a slow fetch become rarer, and add at most a quarter to its duration.
            if (known.KeptUntilMs == 0 || nowMs < known.KeptUntilMs)
                return known.Failure ?? Fetching with { RetryMs = (int)Math.Clamp((nowMs - known.StartedAtMs) / 4, 1, Obstacle.MaxRetryMs) };
            _current.Remove(known);
        }

        if (_running == MaxRunning)
            return Fetching with { RetryMs = Obstacle.MaxRetryMs };
        Fetch fetch = new(keyspace, key.ToArray(), hash, nowMs);
        _current.Add(fetch);
        _running++;
        start(fetch);
        hasStarted = true;
        return Fetching;
    }

    /// <summary>
    /// Keeps an outcome for an operation that has to be sent again for another reason. It could otherwise never have all of its keys.
    /// </summary>
    public void Renew(ReadOnlySpan<byte> key, ulong hash, long nowMs)
    {
        if (_current.Find(key, hash) is { } fetch && nowMs < fetch.KeptUntilMs)
            fetch.KeptUntilMs = Math.Clamp(nowMs + MinKeptMs, fetch.KeptUntilMs, fetch.RenewableUntilMs);
    }

    /// <summary>Makes the outcome of a key's fetch obsolete, whether or not it has arrived. Every write must call this.</summary>
    public void Void(ReadOnlySpan<byte> key, ulong hash)
    {
        if (_current.Find(key, hash) is { } fetch)
            _current.Remove(fetch);
    }

    public void VoidAll() => _current.Clear();

    /// <summary>Returns whether the outcome of a fetch may be used.</summary>
    public bool IsCurrent(Fetch fetch) => _current.Find(fetch.Key, fetch.Hash) == fetch;

    /// <summary>Ends a fetch.</summary>
    /// <param name="fetch">The fetch.</param>
    /// <param name="keptMs">How long its <see cref="Fetch.Failure"/>, or else the key's absence, is kept. With 0, it is forgotten.</param>
    /// <param name="nowMs">The time on the monotonic clock.</param>
    public void End(Fetch fetch, int keptMs, long nowMs)
    {
        _running--;
        fetch.Value = null;
        if (keptMs == 0)
        {
            Forget(fetch);
            return;
        }

        fetch.KeptUntilMs = nowMs + keptMs;
        fetch.RenewableUntilMs = fetch.KeptUntilMs + MaxRenewalMs;
        _kept.Enqueue(fetch, fetch.RenewableUntilMs);
        Bytes += fetch.Key.Length + OverheadBytes;
        Prune(nowMs);
    }

    /// <summary>Frees the outcomes that have lapsed, and the oldest ones if there are too many.</summary>
    public void Prune(long nowMs)
    {
        while (_kept.TryPeek(out Fetch? oldest, out long untilMs) && (untilMs <= nowMs || IsExcess(oldest, nowMs)))
        {
            _kept.Dequeue();
            Bytes -= oldest.Key.Length + OverheadBytes;
            Forget(oldest);
        }
    }

    public override void Trim(long nowMs)
    {
        if (isAbandoned())
            Clear();
    }

    public override void Clear() => Prune(long.MaxValue);

    /// <summary>The budget spares recent outcomes, which their deferred operations may not have seen yet.</summary>
    private bool IsExcess(Fetch oldest, long nowMs) =>
        Bytes > MaxKeptBytes || (nowMs - oldest.StartedAtMs >= MaxRenewalMs && Budget.IsExceededBy(Bytes));

    private void Forget(Fetch fetch)
    {
        if (IsCurrent(fetch))
            _current.Remove(fetch);
    }
}
