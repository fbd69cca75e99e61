using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Resp.Sessions;

/// <summary>The options of CLIENT TRACKING.</summary>
internal sealed record TrackingOptions
{
    /// <summary>The client that receives the invalidations, or 0 for the connection itself.</summary>
    public long Redirect { get; init; }

    /// <summary>Whether every change of a key with one of the <see cref="Prefixes"/> is reported, instead of the keys that were read.</summary>
    public bool IsBroadcast { get; init; }

    public byte[][] Prefixes { get; init; } = [];

    public bool IsOptIn { get; init; }

    public bool IsOptOut { get; init; }

    public bool IsNoLoop { get; init; }
}

/// <summary>A connection with a client-side cache, and the delivery of its invalidations. Thread-safe.</summary>
internal sealed class Tracker
{
    /// <summary>More keys than this wait for a redirection only as an invalidation of all keys.</summary>
    private const int MaxQueuedKeys = 1024;

    private readonly Func<long, byte[][]?, Task<bool>> _redirect;

    /// <summary>The shards of each database from which the client may have cached keys.</summary>
    private readonly Dictionary<DatabaseTracking, HashSet<int>> _shards = [];
    private readonly List<byte[]> _queued = [];

    /// <summary>Completes when the queued keys have been delivered. It is null if there are none.</summary>
    private TaskCompletionSource? _queuedDelivery;

    /// <summary>The latest delivery, which follows all others.</summary>
    private Task _lastDelivery = Task.CompletedTask;
    private bool _isAllQueued;
    private bool _isRedirecting;
    private volatile bool _isRedirectBroken;

    /// <summary>Whether the last catch-up has failed.</summary>
    private bool _isBehind;

    /// <param name="session">The connection.</param>
    /// <param name="options">Its options.</param>
    /// <param name="redirect">Delivers keys, or null for all, to a client of any silo. It returns false if there is no such client.</param>
    public Tracker(RespSession session, TrackingOptions options, Func<long, byte[][]?, Task<bool>> redirect)
    {
        Session = session;
        Options = options;
        _redirect = redirect;
        Gate = session.Replies.AddGate(this);
    }

    public RespSession Session { get; }

    public TrackingOptions Options { get; set; }

    public ReplyGate Gate { get; }

    public OwnWrites OwnWrites { get; } = new();

    /// <summary>The argument of CLIENT CACHING, which applies to the next command or transaction.</summary>
    public bool? Caching { get; set; }

    /// <summary>The last command that has started, if it has a script whose keys must be tracked.</summary>
    public CachedRead? CachedScript { get; set; }

    public bool IsRedirectBroken => _isRedirectBroken;

    /// <summary>The connection that receives the invalidations.</summary>
    private long Receiver => Options.Redirect == 0 ? Session.State.Id : Options.Redirect;

    /// <summary>Sends an invalidation to a connection, if its protocol and subscriptions allow it.</summary>
    /// <param name="receiver">The connection.</param>
    /// <param name="keys">The keys, or null for all.</param>
    public static void Deliver(RespSession receiver, byte[][]? keys)
    {
        if (!CanReceive(receiver.State))
            return;
        PooledBuffer message = Encode(keys, receiver.State.IsResp3);
        receiver.Push(message.Span);
        message.Release();
    }

    /// <summary>Makes later replies wait for the changes of a shard, or only for the start of the database's feed if it is null.</summary>
    public void DependOn(DatabaseTracking database, int? shard)
    {
        lock (_shards)
        {
            if (!_shards.TryGetValue(database, out HashSet<int>? shards))
                _shards.Add(database, shards = []);
            if (shard is { } number)
                shards.Add(number);
        }
    }

    /// <summary>Sends the invalidations for all earlier writes, or invalidates all keys if a shard does not respond.</summary>
    public async Task CatchUpAsync()
    {
        if (Receiver == Session.State.Id && !CanReceive(Session.State))
            return;
        (DatabaseTracking Database, int[] Shards)[] used;
        lock (_shards)
            used = [.. _shards.Select(static database => (database.Key, database.Value.ToArray()))];
        bool[] responded = await Task.WhenAll(used.Select(one => one.Database.CatchUpAsync(Options.IsBroadcast ? null : one.Shards)))
            .ConfigureAwait(false);
        bool wasBehind = _isBehind;
        _isBehind = responded.Contains(false);
        if (_isBehind && (!wasBehind || Array.Exists(used, static one => one.Shards.Length > 0)))
            DropCache();
        await OwnWrites.Decided.ConfigureAwait(false);
        await Volatile.Read(ref _lastDelivery).ConfigureAwait(false);
    }

    /// <summary>Sends the invalidation of a key, or of all if it is null. Only the gate calls this, under its lock.</summary>
    public void Send(byte[]? key)
    {
        if (Receiver != Session.State.Id || !Session.State.IsResp3)
        {
            QueueRedirection(key);
        }
        else if (Session.Replies.Bytes > RespSession.MaxOutputBytes)
        {
            Disconnect($"more than {RespSession.MaxOutputBytes >> 20} MiB of replies were waiting for the client");
        }
        else
        {
            PooledBuffer message = Encode(key is null ? null : [key], isResp3: true);
            Session.Replies.AppendAhead(message.Span);
            message.Release();
        }
    }

    /// <summary>Closes the connection on another thread, because that takes the session's lock.</summary>
    public void Disconnect(string? violation) => _ = Task.Run(() => Session.Peer.Close(violation));

    private static bool CanReceive(ClientState state) => state.IsResp3 || state.IsSubscribed;

    private static PooledBuffer Encode(byte[][]? keys, bool isResp3)
    {
        RespWriter message = new(PooledBuffer.Rent(64), isResp3);
        message.Push(isResp3 ? 2 : 3);
        if (!isResp3)
            message.Bulk("message"u8);
        message.Bulk(isResp3 ? "invalidate"u8 : "__redis__:invalidate"u8);
        if (keys is null)
            message.Null();
        else
            message.Array(keys.Length);
        foreach (byte[] key in keys ?? [])
            message.Bulk(key);
        return message.Buffer;
    }

    /// <summary>The shards are forgotten first, so that a concurrent read is either invalidated or adds its shard again.</summary>
    private void DropCache()
    {
        lock (_shards)
        {
            foreach (HashSet<int> shards in _shards.Values)
                shards.Clear();
        }

        Gate.InvalidateAll();
    }

    private void QueueRedirection(byte[]? key)
    {
        lock (_queued)
        {
            if (key is null || _queued.Count == MaxQueuedKeys)
                _isAllQueued = true;
            else
                _queued.Add(key);
            _queuedDelivery ??= new TaskCompletionSource();
            Volatile.Write(ref _lastDelivery, _queuedDelivery.Task);
            if (_isRedirecting)
                return;
            _isRedirecting = true;
        }

        // The receiver's lock must not be taken under the caller's locks.
        _ = Task.Run(RedirectAsync);
    }

    private async Task RedirectAsync()
    {
        while (Dequeue(out byte[][]? keys) is { } delivery)
        {
            long receiver = Receiver;
            Task<bool> sending = _redirect(receiver, keys);
            await ((Task)sending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // The invalidation may be lost. Clients drop their cache when the connection closes.
            if (!sending.IsCompletedSuccessfully)
                Session.Peer.Close(null);
            else if ((_isRedirectBroken = !await sending.ConfigureAwait(false)) && Session.State.IsResp3)
                Session.Push(Encoding.ASCII.GetBytes(FormattableString.Invariant($">2\r\n$21\r\ntracking-redir-broken\r\n:{receiver}\r\n")));
            delivery.SetResult();
        }
    }

    /// <returns>The delivery of the keys, or null if there are none.</returns>
    private TaskCompletionSource? Dequeue(out byte[][]? keys)
    {
        lock (_queued)
        {
            TaskCompletionSource? delivery = _queuedDelivery;
            keys = _isAllQueued ? null : [.. _queued];
            _queuedDelivery = null;
            _isAllQueued = false;
            _queued.Clear();
            _isRedirecting = delivery is not null;
            return delivery;
        }
    }
}
