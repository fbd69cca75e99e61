using System.IO.Hashing;
using Grid.Resp.Tracking;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Invalidates the caches of this silo's clients from the change feed of one database, while any of them uses it.</summary>
/// <remarks>
/// Thread-safe. A key is added before its read starts, so every later change is reported. A client whose reads may have preceded the feed,
/// or for which the feed has a gap, gets an invalidation of all keys. A script's keys are known only afterward, so they are invalidated at
/// once if they may have changed while it ran. Keys are added and invalidated under the lock, so that the table and the gates agree.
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
    private readonly TrackedKeys _keys = new(server.TrackingBudget);
    private Watch? _watch;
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
            if (_trackers.Add(tracker) && tracker.Options.IsBroadcast)
                _broadcasts.Add(tracker);
            Watch watch = _watch ?? Start();
            if (!waits && !watch.HasStarted)
                _early.Add(tracker);
            return watch.Started;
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

    /// <inheritdoc cref="IKeyFeed.CatchUpAsync"/>
    public async Task<bool> CatchUpAsync(IReadOnlyCollection<int>? shards)
    {
        if (Volatile.Read(ref _watch) is not { } watch)
            return false;
        await watch.Started.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return watch.Started.IsCompletedSuccessfully && await watch.Feed.CatchUpAsync(shards).ConfigureAwait(false);
    }

    /// <summary>Records that a client that has joined may cache a key when it gets the reply to a command.</summary>
    /// <param name="tracker">The client.</param>
    /// <param name="read">The command.</param>
    /// <param name="key">The key.</param>
    /// <param name="isTracked">Whether to remember the key. Otherwise only a broadcast or an earlier read has its changes reported.</param>
    public void OnRead(Tracker tracker, CachedRead read, ReadOnlySpan<byte> key, bool isTracked)
    {
        lock (_lock)
        {
            bool isFirstRead = isTracked && _keys.Add(key, tracker);
            tracker.Gate.AddKey(read, new CachedKey(keyspace, key), mayBeCached: !isFirstRead);
            while (_keys.TryEvict(out byte[] oldest, out IReadOnlyCollection<Tracker> readers))
            {
                foreach (Tracker reader in readers.Where(_trackers.Contains))
                    reader.Gate.Invalidate(new CachedKey(keyspace, oldest));
            }
        }

        tracker.DependOn(this, server.Data.ShardOf(keyspace, key));
    }

    /// <summary>Records a read of the script with a number, whose reply has yet to be queued.</summary>
    public void OnScriptRead(Tracker tracker, CachedRead read, ReadOnlySpan<byte> key, long script)
    {
        // A declared key has been tracked since before the script began.
        if (tracker.Gate.HasKey(read, new CachedKey(keyspace, key)))
            return;
        _ = JoinAsync(tracker, waits: false);
        OnRead(tracker, read, key, isTracked: !tracker.Options.IsBroadcast);
        lock (_lock)
        {
            bool mayHaveChanged = Math.Max(_scriptsAtGap, ScriptsAtChange[SlotOf(key)]) >= script;
            if (mayHaveChanged && (!tracker.Options.IsBroadcast || Covers(tracker, key)))
                Invalidate(tracker, key);
        }

        // The connection may have closed before the tracker joined.
        if (tracker.Session.State.Tracker != tracker)
            Leave(tracker);
    }

    private static int SlotOf(ReadOnlySpan<byte> key) => (int)(XxHash3.HashToUInt64(key) % ChangeSlots);

    private Watch Start()
    {
        Watch watch = new(this, listener => server.Tracking.Source(keyspace, listener));
        _watch = watch;
        watch.Start();
        return watch;
    }

    private void OnStarted(Watch watch)
    {
        lock (_lock)
        {
            if (_watch != watch)
                return;
            watch.HasStarted = true;
            _scriptsAtGap = server.Tracking.Scripts;
            foreach (Tracker tracker in _early)
                tracker.Gate.InvalidateAll();
            _early.Clear();
        }
    }

    private void OnFailed(Watch watch)
    {
        lock (_lock)
        {
            if (_watch != watch)
                return;

            // Clients drop their cache when the connection closes.
            foreach (Tracker tracker in _trackers)
                tracker.Disconnect(violation: null);
            Stop();
        }
    }

    private void OnChange(ReadOnlySpan<byte> key, int shard, ulong version)
    {
        lock (_lock)
        {
            ScriptsAtChange[SlotOf(key)] = server.Tracking.Scripts;
            foreach (Tracker reader in _keys.ReadersOf(key))
                Report(reader, key, shard, version);
            foreach (Tracker broadcast in _broadcasts)
            {
                if (Covers(broadcast, key))
                    Report(broadcast, key, shard, version);
            }
        }
    }

    private void OnGap()
    {
        lock (_lock)
        {
            _scriptsAtGap = server.Tracking.Scripts;
            foreach (Tracker tracker in _keys.Clear().Where(_trackers.Contains).Concat(_broadcasts))
                tracker.Gate.InvalidateAll();
        }
    }

    /// <summary>With NOLOOP, a key that the client has written stays tracked, because the client may keep the value.</summary>
    private void Report(Tracker tracker, ReadOnlySpan<byte> key, int shard, ulong version)
    {
        if (!tracker.Options.IsNoLoop)
        {
            Invalidate(tracker, key);
            return;
        }

        byte[] name = key.ToArray();
        tracker.OwnWrites.ReportIfForeign(shard, version, () => Invalidate(tracker, name));
    }

    private void Invalidate(Tracker tracker, ReadOnlySpan<byte> key)
    {
        lock (_lock)
        {
            bool isWanted = _keys.Remove(key, tracker) || tracker.Options.IsBroadcast;
            if (isWanted && _trackers.Contains(tracker))
                tracker.Gate.Invalidate(new CachedKey(keyspace, key));
        }
    }

    /// <summary>A broadcast reveals the names of keys, as a scan does.</summary>
    private bool Covers(Tracker tracker, ReadOnlySpan<byte> key)
    {
        foreach (byte[] prefix in tracker.Options.Prefixes)
        {
            if (key.StartsWith(prefix))
                return server.Missing(tracker.Session.State, GridPermissions.Scan, keyspace) == GridPermissions.None;
        }

        return false;
    }

    private void Stop()
    {
        _watch?.Feed.Dispose();
        _watch = null;
        _keys.Clear();
    }

    /// <summary>One feed, from the first client that joins until the last one leaves.</summary>
    private sealed class Watch : IKeyFeedListener
    {
        private readonly TaskCompletionSource _started = new();
        private readonly DatabaseTracking _database;

        public Watch(DatabaseTracking database, Func<IKeyFeedListener, IKeyFeed> open)
        {
            _database = database;
            Feed = open(this);
        }

        public IKeyFeed Feed { get; }

        /// <summary>Completes when the feed has started, and the clients that read earlier have been notified.</summary>
        public Task Started => _started.Task;

        /// <summary>Guarded by the database's lock.</summary>
        public bool HasStarted { get; set; }

        public void Start() => _ = StartAsync();

        public void OnChange(ReadOnlySpan<byte> key, int shard, ulong version) => _database.OnChange(key, shard, version);

        public void OnGap() => _database.OnGap();

        public void OnFailed() => _database.OnFailed(this);

        private async Task StartAsync()
        {
            await Feed.Started.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (Feed.Started.IsCompletedSuccessfully)
                _database.OnStarted(this);
            else
                OnFailed();
            _started.SetFromTask(Feed.Started);
        }
    }
}
