using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Client.Commands;

/// <summary>The callers that wait for one key, and the watch that wakes them.</summary>
/// <param name="calls">The key's keyspace.</param>
/// <param name="key">The key.</param>
/// <param name="sharedLock">Guards all keys of the client.</param>
/// <param name="onClosed">Runs under the lock when the key has been idle. No caller may join afterward.</param>
internal sealed class AwaitedKey(KeyspaceCalls calls, byte[] key, Lock sharedLock, Action onClosed)
{
    /// <summary>The watch outlives its last caller by up to this time, because a worker usually returns for the next element.</summary>
    private static readonly TimeSpan IdleCheckInterval = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Dictionary<string, WaitLine> _lines = [];

    /// <summary>Whether the last attempt found nothing and no change has been seen since. It is only a hint.</summary>
    public bool IsIdle { get; set; }

    public void Start(bool usesFeed) =>
        ThreadPool.UnsafeQueueUserWorkItem(static start => _ = start.Key.RunAsync(start.UsesFeed), (Key: this, UsesFeed: usesFeed), preferLocal: false);

    /// <summary>Returns whether a caller in the ticket's line has shown that the same request has to wait. The caller holds the lock.</summary>
    public bool HasSameRequest(WaitTicket ticket) =>
        _lines.GetValueOrDefault(ticket.Line)?.Callers is { First.Value.IgnoresError: false } line
        && line.Any(other => other.Request == ticket.Request);

    /// <summary>Appends a caller to its line. The caller holds the lock.</summary>
    public WaitPlace Join(WaitTicket ticket)
    {
        if (!_lines.TryGetValue(ticket.Line, out WaitLine? line))
            _lines[ticket.Line] = line = new WaitLine(calls, key, sharedLock);

        // The key may have changed since the caller's last attempt.
        if (line.Callers.Count == 0 || ticket.Line.Length == 0)
            ticket.Wake();
        return new WaitPlace(this, line, line.Callers.AddLast(ticket));
    }

    /// <param name="place">The caller's place.</param>
    /// <param name="hasChangedKey">Whether the caller is known to have taken an element of this key.</param>
    public void Leave(WaitPlace place, bool hasChangedKey)
    {
        (LinkedList<WaitTicket> callers, LinkedListNode<WaitTicket> node) = (place.Line.Callers, place.Node);
        lock (sharedLock)
        {
            if (callers.First == node && node.Value.Line.Length > 0)
                node.Next?.Value.Wake();
            callers.Remove(node);
            if (callers.Count > 0)
                return;
            _lines.Remove(node.Value.Line);
        }

        place.Line.OnClosed(hasChangedKey);
    }

    private async Task RunAsync(bool usesFeed)
    {
        TimeProvider time = calls.Dispatcher.Clock.Time;
        using CancellationTokenSource closed = new();
        Task watching = WatchAsync(usesFeed, time, closed.Token);
        do
            await Task.Delay(IdleCheckInterval, time).ConfigureAwait(false);
        while (!TryClose());
        await closed.CancelAsync().ConfigureAwait(false);
        await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private bool TryClose()
    {
        lock (sharedLock)
        {
            if (_lines.Count == 0)
                onClosed();
            return _lines.Count == 0;
        }
    }

    private async Task WatchAsync(bool usesFeed, TimeProvider time, CancellationToken token)
    {
        if (usesFeed)
            await FollowFeedAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The feed fails if the user may not watch the keyspace, or if the cluster was re-created. The attempts report any other error.
        while (true)
        {
            Wake();
            await Task.Delay(PollInterval, time, token).ConfigureAwait(false);
        }
    }

    private async Task FollowFeedAsync(CancellationToken token)
    {
        await calls.Dispatcher.OpenAsync(calls.Settings(default).TimeoutMs, token).ConfigureAwait(false);
        ShardPipeline[] shards = calls.Dispatcher.Shards;
        int shard = calls.Dispatcher.Routing.ShardOf(calls.Name, key, shards.Length);
        using ChangeReader reader = new(calls.Feeds, calls.Name, new WatchOptions { Prefix = key, Position = new() }, shards, shard, shard + 1);
        await reader.Started.WaitAsync(token).ConfigureAwait(false);
        Wake();
        while (true)
        {
            ReadPage page = await reader.ReadAsync(token).ConfigureAwait(false);
            page.Shard.Finish(page);
            if (page.Bytes is not { } changes || !AffectsKey(changes))
                continue;
            IsIdle = false;
            Wake();
        }
    }

    /// <summary>The feed filters by prefix, so a page can consist of changes to longer keys.</summary>
    private bool AffectsKey(byte[] changes)
    {
        ChangePageReader page = new(changes);
        while (page.TryRead(out EntryChange change))
        {
            if (change.Kind == MutationKind.Clear || change.Key.Length == key.Length)
                return true;
        }

        return page.Missed;
    }

    private void Wake()
    {
        lock (sharedLock)
        {
            foreach ((string name, WaitLine line) in _lines)
            {
                for (LinkedListNode<WaitTicket>? place = line.Callers.First; place is not null; place = name.Length == 0 ? place.Next : null)
                    place.Value.Wake();
            }
        }
    }
}

/// <summary>A caller's place in the line of one of its keys.</summary>
internal readonly record struct WaitPlace(AwaitedKey Key, WaitLine Line, LinkedListNode<WaitTicket> Node);
