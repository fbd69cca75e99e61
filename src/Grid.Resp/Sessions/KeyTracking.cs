using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;

namespace Grid.Resp.Sessions;

/// <summary>Finds the keys that the commands of tracking clients read and write. Thread-safe.</summary>
internal sealed class KeyTracking(RespServer server)
{
    /// <summary>A cache isn't trusted for longer than this while a shard doesn't respond. It is the shortest time that a feed allows.</summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(5);

    private readonly Dictionary<string, DatabaseTracking> _databases =
        server.Databases.ToDictionary(static keyspace => keyspace, keyspace => new DatabaseTracking(keyspace, server), StringComparer.Ordinal);

    private long _scripts;

    /// <summary>Opens the keys of a keyspace that change from now on. A null key means that any may have changed.</summary>
    public Func<string, Task<IAsyncEnumerable<byte[]?>>> Source { get; set; } = async name =>
    {
        IKeyspace keyspace = server.Data.GetKeyspace(name);
        WatchOptions options = new() { Position = await keyspace.GetPositionAsync().ConfigureAwait(false), SilentAfter = MaxSilence };
        return keyspace.WatchAsync(options).Select(static change =>
            change.Kind is GridChangeKind.Missed or GridChangeKind.Cleared or GridChangeKind.Silent ? null : change.Key.ToArray());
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
    public bool TryTrackRead(Tracker tracker, string keyspace, ReadOnlySpan<byte> key, long script)
    {
        if (!_databases.TryGetValue(keyspace, out DatabaseTracking? database))
            return false;
        if (tracker.Options.IsBroadcast)
            return Has(tracker, GridPermissions.Scan, keyspace);
        if (Has(tracker, GridPermissions.Read, keyspace))
            database.OnScriptRead(tracker, key, script);
        return true;
    }

    /// <summary>Turns tracking off for a connection, if it is on.</summary>
    public void Stop(ClientState state)
    {
        (Tracker? tracker, state.Tracker) = (state.Tracker, null);
        if (tracker is null)
            return;
        foreach (DatabaseTracking database in _databases.Values)
            database.Leave(tracker);
    }

    /// <summary>Handles a command that is about to start. The caller holds the session's lock until it has reserved the reply.</summary>
    public void OnCommand(Tracker tracker, RespCommand command, CommandArguments arguments)
    {
        ClientState state = tracker.Session.State;
        tracker.CachesScript = false;
        if (command.Name == "EXEC")
        {
            // Writes come first, so that a key that the transaction also reads stays tracked.
            foreach ((RespCommand queued, RespRequest request, string keyspace) in (state.Transaction?.Commands ?? []).OrderBy(
                static step => MayBeCached(step.Command)))
            {
                Track(tracker, queued, request.Arguments, keyspace);
            }
        }
        else
        {
            Track(tracker, command, arguments, state.Keyspace);
        }

        if (command.Name != "MULTI" && !command.Name.StartsWith("CLIENT ", StringComparison.Ordinal))
            tracker.Caching = null;
    }

    /// <summary>A script that may write can still be a read that the client caches.</summary>
    private static bool MayBeCached(RespCommand command) => command.Spec is { CanWrite: false } || IsScript(command);

    private static bool IsScript(RespCommand command) => command.Spec?.Name is "EVAL" or "EVAL_RO" or "GRID.FCALL" or "GRID.FCALL_RO";

    private bool Has(Tracker tracker, GridPermissions needed, string keyspace) =>
        server.Missing(tracker.Session.State, needed, keyspace) == GridPermissions.None;

    private void Track(Tracker tracker, RespCommand command, CommandArguments arguments, string keyspace)
    {
        if (command.Spec is not { } spec)
            return;
        (DatabaseTracking database, TrackingOptions options) = (_databases[keyspace], tracker.Options);
        if (options.IsBroadcast)
            server.Demand(tracker.Session.State, GridPermissions.Scan, "CLIENT TRACKING BCAST", keyspace);
        _ = database.JoinAsync(tracker, waits: false);
        bool isCached = !options.IsBroadcast && MayBeCached(command) && (tracker.Caching ?? !options.IsOptIn);
        if (IsScript(command))
            tracker.CachesScript |= options.IsBroadcast ? !MayScanAll(tracker) : isCached;
        isCached = isCached && Has(tracker, GridPermissions.Read, keyspace);
        if (!options.IsNoLoop && command.Name is "SWAPDB" or "FLUSHDB" or "FLUSHALL")
            tracker.Invalidate(key: null);
        foreach (int index in ShardCommands.FindKeys(spec, arguments).ToArray())
        {
            if (arguments[index].Length > GridLimits.KeyBytesMax)
                continue;
            if (spec.CanWrite && !options.IsNoLoop)
                OnWrite(tracker, command, database, arguments[index]);
            if (isCached)
                database.OnRead(tracker, arguments[index]);
        }
    }

    /// <summary>Otherwise a script can select a database whose changes the broadcast leaves out.</summary>
    private bool MayScanAll(Tracker tracker) => _databases.Keys.All(keyspace => Has(tracker, GridPermissions.Scan, keyspace));

    /// <summary>A barrier, such as MOVE, COPY or a script, can write its key in any database.</summary>
    private void OnWrite(Tracker tracker, RespCommand command, DatabaseTracking selected, ReadOnlySpan<byte> key)
    {
        if (!command.Has(CommandTraits.Barrier))
        {
            selected.OnWrite(tracker, key);
            return;
        }

        foreach (DatabaseTracking database in _databases.Values)
            database.OnWrite(tracker, key);
    }
}
