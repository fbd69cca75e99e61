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

    /// <summary>Opens the keys of a keyspace that change from now on. A null key means that any may have changed.</summary>
    public Func<string, Task<IAsyncEnumerable<byte[]?>>> Source { get; set; } = async name =>
    {
        IKeyspace keyspace = server.Data.GetKeyspace(name);
        WatchOptions options = new() { Position = await keyspace.GetPositionAsync().ConfigureAwait(false), SilentAfter = MaxSilence };
        return keyspace.WatchAsync(options).Select(static change =>
            change.Kind is GridChangeKind.Missed or GridChangeKind.Cleared or GridChangeKind.Silent ? null : change.Key.ToArray());
    };

    /// <summary>Starts to track a connection's database. Changes are reported once the task has completed.</summary>
    public Task StartAsync(Tracker tracker) => _databases[tracker.Session.State.Keyspace].JoinAsync(tracker, waits: true);

    /// <summary>Extends a broadcast to the database that its connection has selected, because the connection may only listen.</summary>
    public void OnSelected(ClientState state)
    {
        if (state.Tracker is { Options.IsBroadcast: true } tracker)
            _ = _databases[state.Keyspace].JoinAsync(tracker, waits: false);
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
    private static bool MayBeCached(RespCommand command) =>
        command.Spec is { CanWrite: false } || command.Name is "EVAL" or "EVALSHA" or "FCALL";

    private void Track(Tracker tracker, RespCommand command, CommandArguments arguments, string keyspace)
    {
        if (command.Spec is not { } spec)
            return;
        (DatabaseTracking database, TrackingOptions options, ClientState state) = (_databases[keyspace], tracker.Options, tracker.Session.State);
        if (options.IsBroadcast)
            server.Demand(state, GridPermissions.Scan, "CLIENT TRACKING BCAST", keyspace);
        _ = database.JoinAsync(tracker, waits: false);
        bool isCached = !options.IsBroadcast && MayBeCached(command) && (tracker.Caching ?? !options.IsOptIn)
            && server.Missing(state, GridPermissions.Read, keyspace) == GridPermissions.None;
        foreach (int index in ShardCommands.FindKeys(spec, arguments).ToArray())
        {
            if (arguments[index].Length > GridLimits.KeyBytesMax)
                continue;
            if (spec.CanWrite && !options.IsNoLoop)
                database.OnWrite(tracker, arguments[index]);
            if (isCached)
                database.OnRead(tracker, arguments[index]);
        }
    }
}
