using System.Collections.Concurrent;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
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

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Measured in real time, because disposal must not depend on a test clock that nothing advances.</summary>
    private static readonly TimeSpan MaxReturnWait = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<string, LeasedKeyspace> _keyspaces = new(StringComparer.Ordinal);
    private volatile LeasedKeyspace[] _all = [];
    private volatile Renewals? _renewals;
    private ITimer? _timer;
    private Task? _returned;
    private long _barredUntilMs = long.MinValue;
    private volatile bool _isClosed;

    public bool IsInUse => _all.Length > 0;

    public NearStore Store => store;

    public NearClock Clock => clock;

    /// <summary>Identifies this process to operators.</summary>
    public string HolderName { get; init; } = $"{Environment.MachineName}:{Environment.ProcessId}";

    /// <summary>Receives the name of a keyspace that the client's user may not cache.</summary>
    public Action<string>? OnDenied { get; init; }

    /// <summary>Receives the duration of a bar, once for all shards.</summary>
    public Action<TimeSpan>? OnBarStarted { get; init; }

    /// <summary>A keyspace for a request that needs none.</summary>
    public LeasedKeyspace AnyKeyspace => _all[0];

    public void OnOffered(string keyspace)
    {
        if (!_keyspaces.TryGetValue(keyspace, out LeasedKeyspace? known) && _all.Length < CacheLease.MaxKeyspaces)
        {
            lock (_lock)
            {
                if (!_keyspaces.TryGetValue(keyspace, out known) && _all.Length < CacheLease.MaxKeyspaces)
                {
                    _all = [.. _all, known = new LeasedKeyspace(keyspace, _all.Length)];
                    _keyspaces[keyspace] = known;
                }
            }
        }

        known?.Offer(clock.NowMs);
    }

    public bool TryRead(ShardSet shards, int shard, PendingOperation operation, int index, in Operation data, out bool isLast)
    {
        isLast = false;
        if (!_keyspaces.TryGetValue(operation.Keyspace, out LeasedKeyspace? keyspace) || _renewals is not { } all || all.Shards != shards)
            return false;
        LeaseRenewal renewal = all.ByShard[shard];
        long nowMs = clock.NowMs;
        if (Find(renewal, keyspace, data, nowMs) is not { } entry)
            return false;

        // A fill can have joined the entry since this read was checked, and would then return its value too. None joins once it is filled.
        if (!entry.HasAnswered && !(shards.SessionOf(keyspace.Name).FindEarlier(shard, keyspace.Name, data.Key) != EarlierCalls.Any
            && Find(renewal, keyspace, data, clock.NowMs) == entry && store.TryMarkAnswered(entry)))
        {
            return false;
        }

        renewal.NoteRead(nowMs);
        int seconds = (int)(nowMs / 1000);
        if (entry.IsFound && seconds - entry.ReportedAtSeconds >= ReportUseEverySeconds && renewal.TryNoteUse(data.Key))
            entry.ReportedAtSeconds = seconds;
        keyspace.CountHit();
        dispatcher.Meter.Reads.CountLeased(LeasedOutcome.Hit);
        isLast = operation.Accept(index, shard, entry.ToResult(data.Kind));
        return true;
    }

    public PendingOperation? BeginFill(ShardSet shards, int shard, PendingOperation operation, int index, in Operation data)
    {
        if (!_keyspaces.TryGetValue(operation.Keyspace, out LeasedKeyspace? keyspace) || dispatcher.Router.FindLocal(shard) is not null)
            return null;
        LeaseRenewal renewal = RenewalsOf(shards).ByShard[shard];
        long nowMs = clock.NowMs;
        LeaseTerms? terms = renewal.Terms;

        // Without a lease, the primary may be blocked by a long call, which only a direct read can pass.
        NearShard? entries = nowMs < terms?.UntilMs ? terms.Find(keyspace) : null;
        if (keyspace.IsOffered)
        {
            keyspace.CountMiss();
            dispatcher.Meter.Reads.CountLeased(entries is not null ? LeasedOutcome.Miss : LeasedOutcome.NoLease);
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

    public LeasedKeyspace[] OfferedKeyspaces() => Array.FindAll(_all, static keyspace => keyspace.IsOffered);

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

    private NearEntry? Find(LeaseRenewal renewal, LeasedKeyspace keyspace, in Operation read, long nowMs) =>
        renewal.Terms is { } terms && nowMs < terms.UntilMs && terms.Find(keyspace) is { } entries
            ? store.FindLeased(entries, read.Key, read.Kind, nowMs + terms.ClockOffsetMs)
            : null;

    private static Task ReturnAllAsync(Renewals? renewals) =>
        Task.WhenAll(Array.ConvertAll(renewals?.ByShard ?? [], static renewal => renewal.ReturnAsync()));

    private void Tick()
    {
        long nowMs = clock.NowMs;
        LeaseRenewal[] renewals = _renewals?.ByShard ?? [];
        foreach (LeaseRenewal renewal in renewals)
            renewal.Tick(nowMs);
        lock (_lock)
        {
            if (Array.Exists(_renewals?.ByShard ?? [], static renewal => renewal.IsActive))
                return;
            _timer?.Dispose();
            _timer = null;
        }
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
