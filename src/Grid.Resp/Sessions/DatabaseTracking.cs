using System.IO.Hashing;
using Grid.Client.Contracts.Operator;

namespace Grid.Resp.Sessions;

/// <summary>Invalidates the caches of this silo's clients from the change feed of one database, while any of them uses it.</summary>
/// <remarks>
/// Thread-safe. A key is added before its read starts, so every later change is reported. A client whose reads may have preceded the feed,
/// or for which the feed has a gap, gets an invalidation of all keys. A script's keys are known only afterward, so they are invalidated at
/// once if they may have changed while it ran.
/// </remarks>
internal sealed class DatabaseTracking(string keyspace, RespServer server)
{
    /// <summary>A client that has left keeps its connection's objects alive while it is among the readers of a key.</summary>
    private const int DeparturesPerSweep = 1024;

    private const int ChangeSlots = 4096;

    private readonly Lock _lock = new();
    private readonly HashSet<Tracker> _trackers = [];
    private readonly HashSet<Tracker> _broadcasts = [];
    private readonly HashSet<Tracker> _early = [];
    private readonly TrackedKeys _keys = new();
    private (CancellationTokenSource Stop, Task Started)? _watch;
    private long _departures;

    /// <summary>The <see cref="KeyTracking.Scripts"/> when the feed last started or had a gap.</summary>
    private long _scriptsAtGap;

    /// <summary>The same at the last change of any key with a slot's hash.</summary>
    private long[] ScriptsAtChange => field ??= new long[ChangeSlots];

    /// <summary>Adds a client, unless it is known.</summary>
    /// <param name="tracker">The client.</param>
    /// <param name="waits">Whether it reads nothing until the task has completed.</param>
    /// <returns>A task that completes when the feed has started.</returns>
    public Task JoinAsync(Tracker tracker, bool waits)
    {
        lock (_lock)
        {
            if (_watch is null)
            {
                CancellationTokenSource stop = new();
                Task<IAsyncEnumerable<byte[]?>> started = OpenAsync();
                _watch = (stop, started);
                _ = Task.Run(() => WatchAsync(started, stop));
            }

            if (_trackers.Add(tracker) && tracker.Options.IsBroadcast)
                _broadcasts.Add(tracker);
            if (!waits && !_watch.Value.Started.IsCompleted)
                _early.Add(tracker);
            return _watch.Value.Started;
        }
    }

    /// <summary>Removes a client.</summary>
    public void Leave(Tracker tracker)
    {
        lock (_lock)
        {
            _broadcasts.Remove(tracker);
            _early.Remove(tracker);
            if (!_trackers.Remove(tracker))
                return;
            if (_trackers.Count == 0)
                Stop();
            else if (++_departures % DeparturesPerSweep == 0)
                _keys.Retain(_trackers);
        }
    }

    /// <summary>Records a read of a client that has joined.</summary>
    public void OnRead(Tracker tracker, ReadOnlySpan<byte> key)
    {
        List<(byte[] Key, IReadOnlyCollection<Tracker> Readers)>? evicted = null;
        lock (_lock)
        {
            _keys.Add(key, tracker);
            while (_keys.TryEvict(out byte[] oldest, out IReadOnlyCollection<Tracker> readers))
                (evicted ??= []).Add((oldest, readers));
        }

        // The caller holds its session's lock.
        if (evicted is not null)
            _ = Task.Run(() => evicted.ForEach(entry => Invalidate(entry.Readers, entry.Key)));
    }

    /// <summary>Records a read of the script with a number, whose reply has yet to be queued.</summary>
    public void OnScriptRead(Tracker tracker, ReadOnlySpan<byte> key, long script)
    {
        _ = JoinAsync(tracker, waits: false);
        OnRead(tracker, key);
        bool mayHaveChanged;
        lock (_lock)
            mayHaveChanged = Math.Max(_scriptsAtGap, ScriptsAtChange[SlotOf(key)]) >= script;

        // The connection may have closed before the tracker joined.
        if (tracker.Session.State.Tracker != tracker)
            Leave(tracker);
        else if (mayHaveChanged)
            OnWrite(tracker, key);
    }

    /// <summary>Invalidates a key that a client writes itself, so that it doesn't have to wait for the feed to read its own write.</summary>
    public void OnWrite(Tracker tracker, ReadOnlySpan<byte> key)
    {
        bool hasRead;
        lock (_lock)
            hasRead = _keys.Remove(key, tracker);
        if (hasRead)
            tracker.Invalidate(key.ToArray());
    }

    private static void Invalidate(IEnumerable<Tracker> trackers, byte[]? key)
    {
        foreach (Tracker tracker in trackers.Where(static tracker => tracker.Session.State.Tracker == tracker))
            tracker.Invalidate(key);
    }

    private static int SlotOf(ReadOnlySpan<byte> key) => (int)(XxHash3.HashToUInt64(key) % ChangeSlots);

    private async Task<IAsyncEnumerable<byte[]?>> OpenAsync()
    {
        IAsyncEnumerable<byte[]?> changes = await server.Tracking.Source(keyspace).ConfigureAwait(false);
        lock (_lock)
            _scriptsAtGap = server.Tracking.Scripts;
        return changes;
    }

    private async Task WatchAsync(Task<IAsyncEnumerable<byte[]?>> started, CancellationTokenSource stop)
    {
        Tracker[] trackers;
        try
        {
            IAsyncEnumerable<byte[]?> changes = await started.ConfigureAwait(false);
            lock (_lock)
            {
                trackers = stop.IsCancellationRequested ? [] : [.. _early];
                _early.ExceptWith(trackers);
            }

            Invalidate(trackers, key: null);
            await foreach (byte[]? key in changes.WithCancellation(stop.Token).ConfigureAwait(false))
                OnChange(key);
        }
        catch (Exception)
        {
            lock (_lock)
            {
                if (stop.IsCancellationRequested)
                    return;
                trackers = [.. _trackers];
                Stop();
            }

            // Clients drop their cache when the connection closes.
            Array.ForEach(trackers, static tracker => tracker.Session.Peer.Close(null));
        }
    }

    private void OnChange(byte[]? key)
    {
        Tracker[] trackers;
        lock (_lock)
        {
            (key is null ? ref _scriptsAtGap : ref ScriptsAtChange[SlotOf(key)]) = server.Tracking.Scripts;
            trackers = [.. key is null ? _keys.Clear() : _keys.Remove(key), .. _broadcasts.Where(tracker => key is null || Covers(tracker, key))];
        }

        Invalidate(trackers, key);
    }

    /// <summary>A broadcast reveals the names of keys, as a scan does.</summary>
    private bool Covers(Tracker tracker, byte[] key) =>
        Array.Exists(tracker.Options.Prefixes, prefix => key.AsSpan().StartsWith(prefix))
        && server.Missing(tracker.Session.State, GridPermissions.Scan, keyspace) == GridPermissions.None;

    private void Stop()
    {
        _ = _watch?.Stop.CancelAsync();
        _watch = null;
        _keys.Clear();
    }
}
