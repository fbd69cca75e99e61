using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Answers linearizable reads from the near cache, for the keyspaces whose primaries grant leases. Thread-safe.</summary>
/// <remarks>See src/docs/internals/near-cache.md. It does nothing until a primary has offered a keyspace.</remarks>
internal sealed class LeasedCache(OperationDispatcher dispatcher, NearStore store, NearClock clock) : ILeasedCache
{
    private const int NotLeasedPauseMs = 2000;

    /// <summary>Each denied request is an entry in the audit log.</summary>
    private const int DeniedPauseMs = 60_000;

    /// <summary>How often the primary learns that an entry is still being read.</summary>
    private const int ReportUseEverySeconds = 10;

    /// <summary>Deferred fills start only while the client has fewer operations outstanding, so that they don't delay its calls.</summary>
    private const int MaxOperationsForFills = 4096;

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Measured in real time, because disposal must not depend on a test clock that nothing advances.</summary>
    private static readonly TimeSpan MaxReturnWait = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly LeasedKeyspaces _keyspaces = new();
    private readonly DeferredFills _deferred = new(store.CapacityBytes / 2);
    private volatile Renewals? _renewals;
    private ITimer? _timer;
    private Task? _returned;
    private long _barredUntilMs = long.MinValue;
    private volatile bool _isClosed;

    public bool IsInUse => _keyspaces.All.Length > 0;

    public NearStore Store => store;

    public NearClock Clock => clock;

    public ReadMeter Meter { get; init; } = dispatcher.Meter.Reads;

    /// <summary>Identifies this process to operators.</summary>
    public string HolderName { get; init; } = $"{Environment.MachineName}:{Environment.ProcessId}";

    /// <summary>Receives the name of a keyspace that the client's user may not cache.</summary>
    public Action<string>? OnDenied { get; init; }

    /// <summary>Receives the duration of a bar, once for all shards.</summary>
    public Action<TimeSpan>? OnBarStarted { get; init; }

    /// <summary>A keyspace for a request that needs none.</summary>
    public LeasedKeyspace AnyKeyspace => _keyspaces.All[0];

    public void OnOffered(PendingOperation read, int shard, ReadOnlySpan<byte> key, int valueBytes)
    {
        long nowMs = clock.NowMs;
        if (_keyspaces.GetOrAdd(read.Keyspace, nowMs) is not { } known || !known.TryOffer(nowMs) || !MayHold(nowMs))
            return;

        // If the primary has declined to mark the key under a lease, it would decline again.
        bool lackedLease = read is not (LeasedFill or BackgroundRead or LeaseProbe) && dispatcher.Router.FindLocal(shard) is null;
        int bytes = NearEntry.OverheadBytes + key.Length + valueBytes;
        if (lackedLease && bytes <= store.MaxEntryBytes && _deferred.TryAdd(known, read.Kind, key, bytes, nowMs))
            EnsureTicking();
    }

    /// <summary>Returns a keyspace that a primary has offered, or null.</summary>
    public LeasedKeyspace? FindKeyspace(string name) => _keyspaces.Find(name);

    /// <summary>Returns the entry that answers a linearizable get or peek, or null. It does not count the read.</summary>
    public NearEntry? Find(LeasedKeyspace keyspace, OperationKind kind, ReadOnlySpan<byte> key)
    {
        if (!dispatcher.TryGetPlacement(out ShardSet? shards, out KeyspaceRouting routing))
            return null;
        if (_renewals is not { } all || all.Shards != shards)
            return null;
        int shard = routing.ShardOf(keyspace.Name, key, shards.Count);
        LeaseRenewal renewal = all.ByShard[shard];
        if (renewal.Terms is null || dispatcher.IsClosed)
            return null;

        // Rule C8. An earlier write removes the entry before it ends, so look for calls first.
        dispatcher.Order.NoteRead(keyspace.Name);
        ShardSession session = shards.SessionOf(keyspace.Name);
        if (session.FindEarlier(shard, keyspace.Name, key) == EarlierCalls.Any)
            return null;
        long nowMs = clock.NowMs;
        if (FindUnderLease(renewal, keyspace, kind, key, nowMs) is not { } entry)
            return null;

        // A fill can have joined the entry since this read was checked, and would then return its value too. None joins once it is filled.
        if (!entry.HasAnswered && !(session.FindEarlier(shard, keyspace.Name, key) != EarlierCalls.Any
            && FindUnderLease(renewal, keyspace, kind, key, clock.NowMs) == entry && store.TryMarkAnswered(entry)))
        {
            return null;
        }

        keyspace.NoteRead(nowMs);
        renewal.NoteRead(nowMs);
        int seconds = (int)(nowMs / 1000);
        if (entry.IsFound && seconds - entry.ReportedAtSeconds >= ReportUseEverySeconds && renewal.TryNoteUse(key))
            entry.ReportedAtSeconds = seconds;
        return entry;
    }

    public void CountHit(LeasedKeyspace keyspace)
    {
        keyspace.CountHit();
        Meter.CountLeased(LeasedOutcome.Hit);
    }

    public PendingOperation? BeginFill(ShardSet shards, int shard, PendingOperation operation, int index, in Operation data)
    {
        if (_keyspaces.Find(operation.Keyspace) is not { } keyspace || dispatcher.Router.FindLocal(shard) is not null)
            return null;
        LeaseRenewal renewal = RenewalsOf(shards).ByShard[shard];
        long nowMs = clock.NowMs;
        LeaseTerms? terms = renewal.Terms;

        // Without a lease, the primary may be blocked by a long call, which only a direct read can pass.
        NearShard? entries = nowMs < terms?.UntilMs ? terms.Find(keyspace) : null;
        if (keyspace.IsOffered && operation is not BackgroundRead)
        {
            keyspace.CountMiss();
            Meter.CountLeased(entries is not null ? LeasedOutcome.Miss : LeasedOutcome.NoLease);
            keyspace.NoteRead(nowMs);
            renewal.NoteRead(nowMs);
            renewal.Start(nowMs);
        }

        return entries is not null && store.BeginLeasedFill(entries, data.Key, data.Kind) is { } placeholder
            ? new LeasedFill(operation, index, store, placeholder, terms!.Session)
            : null;
    }

    /// <inheritdoc cref="HeldLease.Terms"/>
    public LeaseTerms? TermsOf(int shard) => _renewals?.ByShard[shard].Terms;

    /// <summary>Returns whether the client may ask for leases.</summary>
    public bool MayHold(long nowMs) => !_isClosed && !dispatcher.IsClosed && nowMs >= Volatile.Read(ref _barredUntilMs);

    public LeasedKeyspace[] OfferedKeyspaces() => Array.FindAll(_keyspaces.All, static keyspace => keyspace.IsOffered);

    public void OnRefused(LeasedKeyspace keyspace, CacheAccess access, long nowMs)
    {
        if (access == CacheAccess.Denied && keyspace.IsOffered)
            OnDenied?.Invoke(keyspace.Name);
        keyspace.Withdraw(nowMs + (access == CacheAccess.Denied ? DeniedPauseMs : NotLeasedPauseMs));
    }

    /// <summary>Returns all leases, because whatever made this client late at one shard would delay the writes of the others too.</summary>
    public void OnBarred(long nowMs, int durationMs)
    {
        bool isNew;
        lock (_lock)
        {
            isNew = nowMs >= _barredUntilMs;
            Volatile.Write(ref _barredUntilMs, Math.Max(_barredUntilMs, nowMs + durationMs));
        }

        _ = ReturnAllAsync(_renewals);
        if (isNew)
            OnBarStarted?.Invoke(TimeSpan.FromMilliseconds(durationMs));
    }

    public void EnsureTicking()
    {
        lock (_lock)
        {
            if (_timer is not null || _isClosed)
                return;

            // The timer outlives the call that starts it.
            using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
            _timer = dispatcher.Clock.Time.CreateTimer(static cache => ((LeasedCache)cache!).Tick(), this, TickInterval, TickInterval);
        }
    }

    /// <summary>Returns all leases and asks for no more, so that no write waits for a process that has stopped. Never throws.</summary>
    public async Task CloseAsync()
    {
        lock (_lock)
        {
            _isClosed = true;
            _timer?.Dispose();
            _timer = null;
        }

        Task returned = Task.WhenAll(_returned ?? Task.CompletedTask, ReturnAllAsync(_renewals));
        _returned = returned;
        await returned.WaitAsync(MaxReturnWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private NearEntry? FindUnderLease(
        LeaseRenewal renewal, LeasedKeyspace keyspace, OperationKind kind, ReadOnlySpan<byte> key, long nowMs) =>
        renewal.Terms is { } terms && nowMs < terms.UntilMs && terms.Find(keyspace) is { } entries
            ? store.FindLeased(entries, key, kind, nowMs + terms.ClockOffsetMs)
            : null;

    private static Task ReturnAllAsync(Renewals? renewals) =>
        Task.WhenAll(Array.ConvertAll(renewals?.ByShard ?? [], static renewal => renewal.ReturnAsync()));

    private void Tick()
    {
        long nowMs = clock.NowMs;
        LeaseRenewal[] renewals = _renewals?.ByShard ?? [];
        foreach (LeaseRenewal renewal in renewals)
            renewal.Tick(nowMs);
        if (!_deferred.IsEmpty)
            _deferred.RemoveAll(fill => TryRepeat(fill, nowMs), nowMs);
        lock (_lock)
        {
            if (!_deferred.IsEmpty || Array.Exists(_renewals?.ByShard ?? [], static renewal => renewal.IsActive))
                return;
            _timer?.Dispose();
            _timer = null;
        }
    }

    /// <summary>Asks for the lease of a deferred fill, or else starts it. Returns false if it must wait.</summary>
    private bool TryRepeat(DeferredFill fill, long nowMs)
    {
        if (!MayHold(nowMs) || !fill.Keyspace.IsOffered || dispatcher.Cluster.Shards is not { } shards)
            return true;
        LeaseRenewal renewal = RenewalsOf(shards).ByShard[dispatcher.Routing.ShardOf(fill.Keyspace.Name, fill.Key, shards.Count)];
        renewal.NoteRead(nowMs);
        renewal.Start(nowMs);
        if (renewal.Terms is not { } terms || nowMs >= terms.UntilMs || terms.Find(fill.Keyspace) is not { } entries)
            return false;
        if (store.Contains(entries, fill.Key))
            return true;
        if (dispatcher.HasWaitingCalls
            || dispatcher.Capacity.Used.Operations >= Math.Min(MaxOperationsForFills, dispatcher.Capacity.MaxOperations / 2))
        {
            return false;
        }

        GridClientOptions options = dispatcher.Options;
        CallSettings settings = new(options.Durability, ReadMode.Linearizable, (int)options.Timeout.TotalMilliseconds, MaxStalenessMs: 1);
        BackgroundRead read = new(fill.Keyspace.Name, fill.Kind, settings);
        try
        {
            dispatcher.Start(read, new Operation { Kind = fill.Kind, Key = fill.Key });
        }
        catch (ObjectDisposedException)
        {
            // The client needs no cache any more.
        }

        return true;
    }

    /// <summary>A re-created cluster has other shards, and the client has another ID there.</summary>
    private Renewals RenewalsOf(ShardSet shards)
    {
        Renewals? known = _renewals;
        if (known?.Shards == shards)
            return known;
        Renewals created = new(shards, [.. Enumerable.Range(0, shards.Count).Select(shard =>
            new LeaseRenewal(this, dispatcher, new BatchAddress(shard, shards.Count, shards.ClientIds.First())))]);
        if (Interlocked.CompareExchange(ref _renewals, created, known) != known)
            return RenewalsOf(shards);
        _ = ReturnAllAsync(known);
        return created;
    }

    private sealed record Renewals(ShardSet Shards, LeaseRenewal[] ByShard);
}
