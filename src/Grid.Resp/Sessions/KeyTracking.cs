using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Tracking;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Finds the keys that the commands of tracking clients read and write. Thread-safe.</summary>
internal sealed class KeyTracking(RespServer server)
{
    /// <summary>Has only keyspaces that are some user's databases, because a client can select any other name.</summary>
    private readonly ConcurrentDictionary<string, DatabaseTracking> _databases = new(StringComparer.Ordinal);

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
    public Task StartAsync(Tracker tracker)
    {
        ClientState state = tracker.Session.State;
        IEnumerable<string> keyspaces = tracker.Options.IsBroadcast ? state.Databases : [state.Keyspace];
        return Task.WhenAll(keyspaces.Select(keyspace => Find(state, keyspace)?.JoinAsync(tracker, waits: true) ?? Task.CompletedTask));
    }

    /// <summary>Returns the number of a script that is about to be sent.</summary>
    public long BeginScript() => Interlocked.Increment(ref _scripts);

    /// <summary>Tracks a key that the script with a number has used.</summary>
    /// <returns>False if the client would not be notified of the key's changes.</returns>
    public bool TryTrackRead(Tracker tracker, CachedRead read, string keyspace, ReadOnlySpan<byte> key, long script)
    {
        if (Find(tracker.Session.State, keyspace) is not { } database)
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
        foreach ((_, DatabaseTracking database) in _databases)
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
        if (tracker.Options.IsBroadcast && Has(tracker, GridPermissions.Scan, state.Keyspace)
            && Find(state, state.Keyspace) is { } selected)
        {
            tracker.DependOn(selected, shard: null);
        }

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

    /// <summary>Returns null if the keyspace is not one of the connection's databases.</summary>
    private DatabaseTracking? Find(ClientState state, string keyspace) => state.Databases.Contains(keyspace)
        ? _databases.GetOrAdd(keyspace, static (name, server) => new DatabaseTracking(name, server), server)
        : null;

    private bool Has(Tracker tracker, GridPermissions needed, string keyspace) =>
        server.Missing(tracker.Session.State, needed, keyspace) == GridPermissions.None;

    private void Track(Tracker tracker, CachedRead read, RespCommand command, CommandArguments arguments, string keyspace)
    {
        if (command.Spec is not { } spec)
            return;
        DatabaseTracking database = Find(tracker.Session.State, keyspace) ?? throw new CommandException(
            $"ERR CLIENT TRACKING does not cover keyspace '{keyspace}', which has no database number. " +
            $"Give the user the grant 'redis/{keyspace}=data', or turn tracking off");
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
