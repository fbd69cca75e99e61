using System.Text;
using Grid.Client.Security;
using Grid.Client.Topics;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Node.Settings;
using Grid.Resp.Hosting;
using Grid.Resp.Protocol;
using Grid.Security.Users;
using Grid.Storage.Retention;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Sessions;

/// <summary>The state that all connections of a silo's RESP port share, and the checks that precede every command.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class RespServer(
    RespCommandTable commands,
    IRespData data,
    ILocalPrimaries local,
    IRespHost host,
    IRespCluster cluster,
    TimeProvider time,
    ILogger logger) : IDisposable
{
    /// <summary>The Redis version whose commands clients may use.</summary>
    public const string RedisVersion = "7.4.0";

    /// <summary>The number of unanswered commands of a connection from which no further command starts.</summary>
    public const int MaxPipelineDepth = 1024;

    /// <summary>The size of a connection's commands in flight from which no further command starts.</summary>
    public const long MaxPipelineBytes = 16 << 20;

    private KeyspaceEvents? _events;
    private KeyTracking? _tracking;
    private bool _hasLoggedSplit;

    public RespCommandTable Commands => commands;

    public IRespData Data => data;

    public ILocalPrimaries Local => local;

    public IRespHost Host => host;

    public IRespCluster Cluster => cluster;

    public IClusterTopics Topics => host.Topics;

    public KeyspaceEvents Events => _events ?? Interlocked.CompareExchange(ref _events, new KeyspaceEvents(this), null) ?? _events;

    public KeyTracking Tracking => _tracking ?? Interlocked.CompareExchange(ref _tracking, new KeyTracking(this), null) ?? _tracking;

    public IRespSettings Options => host.Settings;

    public UserTable Users => host.Users;

    public IAuditLog Audit => host.Audit;

    public TimeProvider Time => time;

    /// <summary>The keyspace of each database, for the users who have no keyspace of their own.</summary>
    public IReadOnlyList<string> Databases { get; } = host.Settings.RespKeyspaces;

    public RespClients Clients { get; } = new();

    public UnorderedWriters UnorderedWriters { get; } = new();

    public KeysInFlight KeysInFlight { get; } = new();

    public RespBuffers Buffers { get; init; } = new(RespBuffers.DefaultMaxBytes);

    /// <summary>The budget for the tracked keys of all databases.</summary>
    public RetentionBudget TrackingBudget { get; } = new("tracked_keys", Heap.LimitBytes / 8);

    public LoadedScripts Scripts { get; } = new();

    public ScriptGroups ScriptGroups { get; } = new(data, time);

    public BulkAdmission Bulk { get; } = new(time);

    public SlowLog SlowLog { get; } = new(time);

    public PortSamples Samples { get; } = new(time);

    public long StartedAt { get; } = time.GetTimestamp();

    public PortCounters Counters { get; } = new(commands);

    /// <summary>The silo's counters at the last CONFIG RESETSTAT, which doesn't reset them for other readers.</summary>
    public SiloUsage UsageAtReset { get; set; }

    public SharedSettings Settings { get; } = new(time);

    public IdleTimeout IdleTimeout { get; } = new(time);

    public MonitorFeed Monitor { get; } = new(time);

    public bool IsAuthenticated(ClientState state) => (!Users.HasUsers && !state.RequiresLogin) || Users.Find(state.User) is not null;

    /// <summary>Gives a connection a user, or none if the name is empty, and that user's databases.</summary>
    public void LogIn(ClientState state, string user) => state.SetUser(user, Users.Find(user)?.RedisKeyspace);

    /// <summary>Returns the commands and bytes in flight from which a connection may start no further command.</summary>
    public (int Commands, long Bytes) PipelineLimits()
    {
        IRespSettings options = host.Settings;
        return (
            options.ClientRequestsMax is > 0 and < MaxPipelineDepth and var depth ? depth : MaxPipelineDepth,
            options.ClientBytesMax is > 0 and < MaxPipelineBytes and var bytes ? bytes : MaxPipelineBytes);
    }

    /// <summary>Checks the permissions of a connection's user on a keyspace or, if it is null, on the cluster.</summary>
    /// <exception cref="CommandException">A permission is missing.</exception>
    public void Demand(ClientState state, GridPermissions needed, string command, string? keyspace = null)
    {
        if (Missing(state, needed, keyspace) is not GridPermissions.None and var missing)
            throw Deny(state, command, UserGrant.For(keyspace, missing));
    }

    /// <summary>Returns the permissions that a connection's user lacks on a keyspace or, if it is null, on the cluster.</summary>
    public GridPermissions Missing(ClientState state, GridPermissions needed, string? keyspace)
    {
        if (needed == GridPermissions.None || Users is not { HasUsers: true } users)
            return GridPermissions.None;
        KnownUser? user = users.Find(state.User);
        return needed & ~((keyspace is null ? user?.Everywhere : user?.EffectiveOn(Encoding.UTF8.GetBytes(keyspace))) ?? GridPermissions.None);
    }

    /// <summary>Logs a missing permission and returns the error for it.</summary>
    public CommandException Deny(ClientState state, string command, UserGrant missing)
    {
        Audit.Denied(state.User, $"run {command}, which needs '{missing}'");
        return new CommandException($"NOPERM This user lacks the grant '{missing}'");
    }

    /// <summary>Starts or queues a command. It results in exactly one reply, apart from the commands that subscribe.</summary>
    public void Dispatch(RespSession session, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        ClientState state = session.State;
        QueuedTransaction? failing = state.Transaction;
        RespCommand? command = null;
        CachedRead? read = null;
        bool wasCalled = false;
        state.Commands++;
        state.BeginCommand();
        try
        {
            command = commands.Identify(arguments, state.Role);
            RespCommandTable.CheckArity(command, arguments);
            if (!command.Has(CommandTraits.Direct))
                session.Direct.Flush();
            state.LastCommand = command.FullName;
            state.IsMuted &= !command.Has(CommandTraits.NeverMuted);
            Admit(session, command, arguments);
            Counters.OnCalled(command);
            wasCalled = true;
            if (Monitor.IsOn)
                Monitor.Record(session, command, arguments);
            if (failing is not null && !command.Has(CommandTraits.NotQueued))
            {
                failing.Add(session, command, arguments, encoded);
                session.Reply(static (_, _, reply) => reply.Status("QUEUED"u8), default);
                return;
            }

            failing = null;
            if (state.Tracker is { } tracker)
            {
                read = new CachedRead();
                Tracking.OnCommand(tracker, read, command, arguments);
            }

            Start(session, command, arguments, encoded);
        }
        catch (Exception failure)
        {
            failing?.HasFailed = true;
            if (command is not null)
                Counters.OnError(command, wasCalled);
            state.DetectsServerKind |= command is null && arguments.Is(0, "SENTINEL"u8);
            bool abortsTransaction = command?.Name == "EXEC" && !command.Accepts(arguments.Count);
            ReplyWithError(session, abortsTransaction ? AbortTransaction(state) : Describe(failure));
        }

        if (read is not null && (read.Keys.Count > 0 || state.Tracker?.CachedScript == read))
        {
            session.Direct.Flush();
            session.Replies.EndRead(read);
        }
    }

    /// <summary>Starts a command that has passed its checks.</summary>
    public static void Start(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        if (command.Router is { } router)
            router(session, command, arguments, encoded);
        else if (command.Handler is { } handler)
            session.Reply(handler, arguments);
        else if (command.AsyncHandler is { } deferred)
            session.Defer(command, new RespRequest(encoded), deferred, command.Scheduling);
        else if (command.Translator?.Invoke(session, new RespRequest(encoded)) is { } translated)
            ShardCommands.Forward(session, command, translated.Arguments, translated.Encoded);
        else
            ShardCommands.Forward(session, command, arguments, encoded);
    }

    /// <summary>Returns the error reply for an exception, and logs the exception if it is a bug.</summary>
    public string Describe(Exception failure)
    {
        if (RespErrors.Describe(failure) is { } known)
            return known;
        LogFailure(failure);
        return $"ERR internal error ({failure.GetType().Name}): {failure.Message}";
    }

    /// <summary>Logs the first command that is split because of its size.</summary>
    public void OnTooLargeToBeAtomic(string command)
    {
        if (!Interlocked.Exchange(ref _hasLoggedSplit, true))
            LogSplit(command, ShardCommands.MaxAtomicKeys, ShardCommands.MaxAtomicBytes >> 20);
    }

    public void Dispose()
    {
        _events?.Dispose();
        IdleTimeout.Dispose();
        Bulk.Dispose();
    }

    private static void ReplyWithError(RespSession session, string error) => session.Reply((_, _, reply) => reply.Error(error), default);

    private static string AbortTransaction(ClientState state)
    {
        state.Transaction = null;
        state.Watched = null;
        return "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command";
    }

    private void Admit(RespSession session, RespCommand command, CommandArguments arguments)
    {
        ClientState state = session.State;
        KnownUser? user = Users.Find(state.User);
        if (user is null && !command.Has(CommandTraits.Anonymous) && !IsAuthenticated(state))
            throw new CommandException("NOAUTH Authentication required.");

        // Otherwise, the user's old and new connections would have different data in database 0.
        if (user is not null && user.RedisKeyspace != state.OwnKeyspace)
        {
            session.Peer.Close("the user's Redis keyspace has changed");
            throw new CommandException("TRYAGAIN The user's Redis keyspace has changed. Connect again.");
        }

        if (state is { IsResp3: false, IsSubscribed: true } && !command.Has(CommandTraits.Subscribed))
        {
            throw new CommandException(
                $"ERR Can't execute '{command.FullName}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
        }

        if (state.Transaction is not null && command.Has(CommandTraits.NotInTransaction))
        {
            throw new CommandException(command.Name switch
            {
                "MULTI" => "ERR MULTI calls can not be nested",
                "WATCH" => "ERR WATCH inside MULTI is not allowed",
                _ => "ERR Command not allowed inside a transaction",
            });
        }

        if (state.Role == PortRole.Cluster)
            PortRoles.RedirectUnlessPreferred(state, cluster.Topology, command, arguments);
        Demand(state, command.Permissions, command.Name);
    }

    [LoggerMessage(EventId = 3201, Level = LogLevel.Error, Message = "A command on the RESP port failed unexpectedly")]
    private partial void LogFailure(Exception failure);

    [LoggerMessage(EventId = 3205, Level = LogLevel.Warning,
        Message = "A Redis client sent {Command} with more than {Keys} keys or {MiB} MiB, so it is atomic only within each shard. " +
            "Send it in MULTI if it must be atomic. Further such commands are not logged")]
    private partial void LogSplit(string command, int keys, int mib);
}
