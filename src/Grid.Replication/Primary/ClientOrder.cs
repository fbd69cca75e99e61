using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Sessions;

namespace Grid.Replication.Primary;

/// <summary>The action to take for a numbered batch.</summary>
internal enum OrderVerdict
{
    /// <summary>The batch is next in order. Execute it, then call <see cref="ClientOrder.TryTakeNext"/>.</summary>
    Execute,

    /// <summary>Earlier batches are missing, so this one is buffered.</summary>
    Keep,

    /// <summary>The batch is a duplicate or its client abandoned it. It must not be applied.</summary>
    Stale,

    /// <summary>Too many batches are already buffered after the gap.</summary>
    Resend,

    /// <summary>The client is unknown and the client limit has been reached.</summary>
    Crowded,
}

/// <summary>
/// Restores the order of each client's batches, which can arrive out of order. Limits the number of clients, the batches buffered after a
/// gap, and their waiting time.
/// </summary>
internal sealed class ClientOrder(PrimaryOptions options, SessionTable sessions)
{
    private const int SweepIntervalMs = 10_000;

    private readonly ClientTable<Client> _clients = new();
    private int _clientsWithHole;
    private long? _firstOfferAtMs;
    private long _nextSweepMs = long.MinValue;
    private bool _hasForgotten;

    /// <summary>Classifies a batch. For <see cref="OrderVerdict.Keep"/>, retains the request until it is taken or rejected.</summary>
    public OrderVerdict Offer(in RequestHeader header, object token, in BatchBytes request, long nowMs)
    {
        if (_clients.Find(header.Client) is not { } client)
        {
            _firstOfferAtMs ??= nowMs;
            if (_clients.Count >= options.ClientsMax && !TryForgetIdlest(nowMs))
                return OrderVerdict.Crowded;
            client = new Client { Next = 1, AppliedBelow = _hasForgotten ? sessions.Find(header.Client)?.NextNumber ?? 0 : 0 };
            _clients.TryAdd(header.Client, client);
        }

        client.UsedAtMs = nowMs;
        client.SettledBelow = Math.Max(client.SettledBelow, header.SettledBelow);
        client.Next = Math.Max(client.Next, header.AcknowledgedBelow);
        if (header.Number < client.Next || IsLateFirstAttempt(client, header))
            return OrderVerdict.Stale;
        if (header.Number == client.Next)
        {
            client.Next++;
            return OrderVerdict.Execute;
        }

        if (client.Kept.ContainsKey(header.Number))
            return OrderVerdict.Stale;
        if (client.Kept.Count >= options.BatchesBehindHoleMax)
            return OrderVerdict.Resend;
        if (client.Kept.Count == 0)
        {
            client.HoleSinceMs = nowMs;
            _clientsWithHole++;
        }

        client.Kept.Add(header.Number, new KeptBatch(token, request.Retain(), header));
        return OrderVerdict.Keep;
    }

    /// <summary>Returns whether a client may still retry an operation: it has not settled it, and has not been idle for long.</summary>
    public bool MayRetry(ulong client, long operation, long nowMs) => _clients.Find(client) is { } known
        ? operation >= known.SettledBelow && nowMs - known.UsedAtMs < options.ClientIdleMs
        : nowMs - (_firstOfferAtMs ?? nowMs) < options.ClientIdleMs;

    /// <summary>Returns the next batch number expected from a client.</summary>
    public long NextOf(ulong client) => _clients.Find(client)?.Next ?? 1;

    /// <inheritdoc cref="ClientTable{T}.PrefetchSlot"/>
    public void PrefetchSlot(ulong client) => _clients.PrefetchSlot(client);

    /// <inheritdoc cref="ClientTable{T}.PrefetchState"/>
    public void PrefetchState(ulong client) => _clients.PrefetchState(client, lines: 2);

    /// <summary>
    /// Takes the buffered batch that is now next in order, or that the client has abandoned (<paramref name="stale"/>). The caller owns the
    /// request reference.
    /// </summary>
    public bool TryTakeNext(ulong id, out KeptBatch batch, out bool stale)
    {
        batch = default;
        stale = false;
        if (_clientsWithHole == 0 || _clients.Find(id) is not { } client || !client.HasKept)
            return false;
        (long number, KeptBatch first) = client.Kept.First();
        if (number > client.Next)
            return false;
        client.Kept.Remove(number);
        if (client.Kept.Count == 0)
            _clientsWithHole--;
        batch = first;
        stale = number < client.Next;
        client.Next = Math.Max(client.Next, number + 1);
        return true;
    }

    /// <summary>Whether any batch is buffered after a gap.</summary>
    public bool HasHoles => _clientsWithHole > 0;

    /// <summary>The largest number of buffered batches of any client.</summary>
    public int KeptMost => _clientsWithHole == 0 ? 0 : _clients.States.Max(client => client.Kept.Count);

    /// <summary>Returns the age of the oldest gap.</summary>
    public long OldestHoleMs(long nowMs) =>
        _clientsWithHole == 0 ? 0 : nowMs - _clients.States.Where(client => client.Kept.Count > 0).Min(client => client.HoleSinceMs);

    /// <summary>Rejects the batches that have been buffered for too long.</summary>
    public void RefuseOverdue(long nowMs, Action<object, long> refuse)
    {
        if (_clientsWithHole == 0)
            return;
        foreach (Client client in _clients.States)
        {
            if (client.HasKept && nowMs - client.HoleSinceMs >= options.HoleWaitMs)
                Refuse(client, refuse);
        }
    }

    /// <summary>Rejects all buffered batches at the end of the term.</summary>
    public void RefuseAll(Action<object, long> refuse)
    {
        foreach (Client client in _clients.States)
            Refuse(client, refuse);
        _clients.Clear();
    }

    /// <summary>Forgets the clients that were silent for a lifetime. Their next batches state where their order continues.</summary>
    public void ForgetIdle(long nowMs, int lifetimeMs)
    {
        if (nowMs < _nextSweepMs || _clients.Count == 0)
            return;
        _nextSweepMs = nowMs + SweepIntervalMs;
        List<ulong> idle = [];
        foreach ((ulong id, Client client) in _clients)
        {
            if (!client.HasKept && nowMs - client.UsedAtMs >= Math.Max(lifetimeMs, options.ClientIdleMs))
                idle.Add(id);
        }

        foreach (ulong id in idle)
            _hasForgotten |= _clients.Remove(id);
    }

    /// <summary>A first attempt is not looked up in the session, so it must not run if its retry may have overtaken it.</summary>
    private static bool IsLateFirstAttempt(Client client, in RequestHeader header) =>
        header.FirstOperation < client.AppliedBelow && header is { FirstOperation: > 0, Repeats: false };

    private void Refuse(Client client, Action<object, long> refuse)
    {
        if (!client.HasKept)
            return;
        foreach (KeptBatch kept in client.Kept.Values)
        {
            kept.Request.Release();
            refuse(kept.Token, client.Next);
        }

        client.Kept.Clear();
        _clientsWithHole--;
    }

    /// <summary>
    /// Evicts the least recently used client, but only if it is idle. Evicting a client with batches in flight would let a resent batch
    /// execute twice.
    /// </summary>
    private bool TryForgetIdlest(long nowMs)
    {
        // The result is null if every client has buffered batches.
        (ulong id, Client idlest) = _clients
            .Where(static entry => !entry.State.HasKept)
            .OrderBy(static entry => entry.State.UsedAtMs)
            .FirstOrDefault();
        bool isIdle = idlest is not null && nowMs - idlest.UsedAtMs >= options.ClientIdleMs;
        _hasForgotten |= isIdle;
        return isIdle && _clients.Remove(id);
    }

    internal readonly record struct KeptBatch(object Token, PooledBuffer Request, RequestHeader Header);

    private sealed class Client
    {
        public long Next;
        public long SettledBelow;
        public long UsedAtMs;
        public long HoleSinceMs;

        /// <summary>The operations below this number may have been applied before the client was forgotten.</summary>
        public long AppliedBelow;
        private SortedDictionary<long, KeptBatch>? _kept;

        public SortedDictionary<long, KeptBatch> Kept => _kept ??= [];

        public bool HasKept => _kept is { Count: > 0 };
    }
}
