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
/// <param name="session">The connection.</param>
/// <param name="options">Its options.</param>
/// <param name="redirect">Delivers keys, or null for all, to a client of any silo. It returns false if there is no such client.</param>
internal sealed class Tracker(RespSession session, TrackingOptions options, Func<long, byte[][]?, Task<bool>> redirect)
{
    /// <summary>More keys than this wait for a redirection only as an invalidation of all keys.</summary>
    private const int MaxQueuedKeys = 1024;

    private readonly List<byte[]> _queued = [];
    private bool _isAllQueued;
    private bool _isRedirecting;
    private volatile bool _isRedirectBroken;

    public RespSession Session => session;

    public TrackingOptions Options { get; set; } = options;

    /// <summary>The argument of CLIENT CACHING, which applies to the next command or transaction.</summary>
    public bool? Caching { get; set; }

    /// <summary>Whether the last command that has started has a script whose keys must be tracked.</summary>
    public bool CachesScript { get; set; }

    public bool IsRedirectBroken => _isRedirectBroken;

    /// <summary>Sends an invalidation to a connection, if its protocol and subscriptions allow it.</summary>
    /// <param name="receiver">The connection.</param>
    /// <param name="keys">The keys, or null for all.</param>
    public static void Deliver(RespSession receiver, byte[][]? keys)
    {
        ClientState state = receiver.State;
        if (!state.IsResp3 && !state.IsSubscribed)
            return;
        RespWriter message = new(PooledBuffer.Rent(64), state.IsResp3);
        message.Push(state.IsResp3 ? 2 : 3);
        if (!state.IsResp3)
            message.Bulk("message"u8);
        message.Bulk(state.IsResp3 ? "invalidate"u8 : "__redis__:invalidate"u8);
        if (keys is null)
            message.Null();
        else
            message.Array(keys.Length);
        foreach (byte[] key in keys ?? [])
            message.Bulk(key);
        receiver.Push(message.Buffer.Span);
        message.Buffer.Release();
    }

    /// <summary>Reports that a key has changed or, if it is null, that any may have. The caller must not hold another session's lock.</summary>
    public void Invalidate(byte[]? key)
    {
        if (Options.Redirect == 0)
        {
            Deliver(session, key is null ? null : [key]);
            return;
        }

        lock (_queued)
        {
            if (key is null || _queued.Count == MaxQueuedKeys)
                _isAllQueued = true;
            else
                _queued.Add(key);
            if (_isRedirecting)
                return;
            _isRedirecting = true;
        }

        // The receiver's lock must not be taken under that of this session.
        _ = Task.Run(RedirectAsync);
    }

    private async Task RedirectAsync()
    {
        while (TryDequeue(out byte[][]? keys))
        {
            long receiver = Options.Redirect;
            Task<bool> sending = redirect(receiver, keys);
            await ((Task)sending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // The invalidation may be lost. Clients drop their cache when the connection closes.
            if (!sending.IsCompletedSuccessfully)
                session.Peer.Close(null);
            else if ((_isRedirectBroken = !await sending.ConfigureAwait(false)) && session.State.IsResp3)
                session.Push(Encoding.ASCII.GetBytes(FormattableString.Invariant($">2\r\n$21\r\ntracking-redir-broken\r\n:{receiver}\r\n")));
        }
    }

    private bool TryDequeue(out byte[][]? keys)
    {
        lock (_queued)
        {
            keys = _isAllQueued ? null : [.. _queued];
            _isAllQueued = false;
            _queued.Clear();
            return _isRedirecting = keys is not [];
        }
    }
}
