using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Tracking;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Finds the keys that the commands of tracking clients read and write. Thread-safe.</summary>
internal sealed class KeyTracking(RespServer server)
{
    private readonly Dictionary<string, DatabaseTracking> _databases =
        server.Databases.ToDictionary(static keyspace => keyspace, keyspace => new DatabaseTracking(keyspace, server), StringComparer.Ordinal);

    private long _scripts;

    /// <summary>Opens the feed of a keyspace.</summary>
    public Func<string, IKeyFeedListener, IKeyFeed> Source { get; set; } = (keyspace, listener) =>
    {
        KeyspaceCalls calls = ClusterChannel.Of(server.Data.GetKeyspace(keyspace)).Calls;
        return new KeyFeed(calls.Dispatcher, calls.Feeds, keyspace, listener);
    };

    /// <summary>The number of scripts that have begun. It tells whether a change may have followed a script's reads.</summary>
    public long Scripts => Volatile.Read(ref _scripts);

    /// <summary>Starts to track a connection's database. Changes are reported once the task has completed.</summary>
    /// <remarks>A broadcast covers all databases, because its connection may only listen while others read.</remarks>
    public Task StartAsync(Tracker tracker) => tracker.Options.IsBroadcast
        ? Task.WhenAll(_databases.Values.Select(database => database.JoinAsync(tracker, waits: true)))
        : _databases[tracker.Session.State.Keyspace].JoinAsync(tracker, waits: true);

    /// <summary>Returns the number of a script that is about to be sent.</summary>
    public long BeginScript() => Interlocked.Increment(ref _scripts);

    /// <summary>Tracks a key that the script with a number has used.</summary>
    /// <returns>False if the client would not be notified of the key's changes.</returns>
    public bool TryTrackRead(Tracker tracker, CachedRead read, string keyspace, ReadOnlySpan<byte> key, long script)
    {
        if (!_databases.TryGetValue(keyspace, out DatabaseTracking? database))
            return false;
        bool isBroadcast = tracker.Options.IsBroadcast;
        if (!Has(tracker, isBroadcast ? GridPermissions.Scan : GridPermissions.Read, keyspace))
            return !isBroadcast;
        database.OnScriptRead(tracker, read, key, script);
        return true;
    }

    /// <summary>Turns tracking off for a connection, if it is on.</summary>
    public void Stop(ClientState state)
    {
        if (state.Tracker is not { } tracker)
            return;
        state.Tracker = null;
        foreach (DatabaseTracking database in _databases.Values)
            database.Leave(tracker);
        tracker.Session.Replies.RemoveGate();
    }

    /// <summary>Handles a command that is about to start. The caller holds the session's lock until it has reserved the reply.</summary>
    /// <param name="tracker">The client.</param>
    /// <param name="read">Receives the keys that the client may cache.</param>
    /// <param name="command">The command.</param>
    /// <param name="arguments">Its arguments.</param>
    public void OnCommand(Tracker tracker, CachedRead read, RespCommand command, CommandArguments arguments)
    {
        ClientState state = tracker.Session.State;
        tracker.CachedScript = null;
        if (tracker.Options.IsBroadcast && Has(tracker, GridPermissions.Scan, state.Keyspace))
            tracker.DependOn(_databases[state.Keyspace], shard: null);
        if (command.Name == "EXEC")
        {
            foreach ((RespCommand queued, RespRequest request, string keyspace) in state.Transaction?.Commands ?? [])
                Track(tracker, read, queued, request.Arguments, keyspace);
        }
        else
        {
            Track(tracker, read, command, arguments, state.Keyspace);
        }

        if (command.Name != "MULTI" && !command.Name.StartsWith("CLIENT ", StringComparison.Ordinal))
            tracker.Caching = null;
    }

    /// <summary>A script that may write can still be a read that the client caches.</summary>
    private static bool MayBeCached(RespCommand command) => command.Spec is { CanWrite: false } || IsScript(command);

    private static bool IsScript(RespCommand command) => command.Spec?.Name is "EVAL" or "EVAL_RO" or "GRID.FCALL" or "GRID.FCALL_RO";

    private bool Has(Tracker tracker, GridPermissions needed, string keyspace) =>
        server.Missing(tracker.Session.State, needed, keyspace) == GridPermissions.None;

    private void Track(Tracker tracker, CachedRead read, RespCommand command, CommandArguments arguments, string keyspace)
    {
        if (command.Spec is not { } spec)
            return;
        DatabaseTracking database = _databases[keyspace];
        TrackingOptions options = tracker.Options;
        if (options.IsBroadcast)
            server.Demand(tracker.Session.State, GridPermissions.Scan, "CLIENT TRACKING BCAST", keyspace);
        _ = database.JoinAsync(tracker, waits: false);
        bool isCached = MayBeCached(command) && (options.IsBroadcast || (tracker.Caching ?? !options.IsOptIn));
        if (isCached && IsScript(command))
            tracker.CachedScript = read;
        bool isTracked = isCached && !options.IsBroadcast && Has(tracker, GridPermissions.Read, keyspace);
        foreach (int index in ShardCommands.FindKeys(spec, arguments).ToArray())
        {
            ReadOnlySpan<byte> key = arguments[index];
            if (key.Length is 0 or > GridLimits.KeyBytesMax)
                continue;

            // With NOLOOP, a client may cache the value that it writes.
            if (isTracked || (isCached && options.IsBroadcast) || (spec.CanWrite && options.IsNoLoop))
                database.OnRead(tracker, read, key, isTracked);

            // The feed must pass a write before its reply, or it would needlessly invalidate the client's next read of the key.
            else if (spec.CanWrite)
                tracker.DependOn(database, server.Data.ShardOf(keyspace, key));
        }
    }
}
