using Grid.Client.Operations;

namespace Grid.Resp.Sessions;

/// <summary>The settings of one connection. Only its current command changes them; other connections may read them for display.</summary>
internal sealed class ClientState(long id, IReadOnlyList<string> portDatabases, long createdAt)
{
    private readonly IReadOnlyList<string> _portDatabases = portDatabases;
    private string[]? _own;

    public long Id => id;

    /// <summary>Keeps the order of this connection apart from that of the others, which share its client.</summary>
    public OrderContext Order { get; } = OrderContext.ForConnection(id);

    public long CreatedAt { get; } = createdAt;

    /// <summary>The timestamp of the last input.</summary>
    public long ActiveAt { get; set; } = createdAt;

    public string Name { get; set; } = "";

    public string LibraryName { get; set; } = "";

    public string LibraryVersion { get; set; } = "";

    /// <summary>The user, or an empty string before a login.</summary>
    public string User { get; private set; } = "";

    /// <summary>Whether the client needs a user even if the cluster has none, because it presented no certificate.</summary>
    public bool RequiresLogin { get; set; }

    /// <summary>The user as Redis would name it.</summary>
    public string DisplayedUser => User.Length > 0 ? User : "default";

    /// <summary>The role of the port that the client has connected to.</summary>
    public PortRole Role { get; set; }

    /// <summary>Whether the client has tried a Sentinel's command on another port, to find out what kind of server it has reached.</summary>
    public bool DetectsServerKind { get; set; }

    /// <summary>The ID of the connection's MONITOR, or null if it has none.</summary>
    public long? Monitor { get; set; }

    /// <summary>The state of CLIENT TRACKING, or null while it is off.</summary>
    public Tracker? Tracker { get; set; }

    /// <summary>The options of REPLCONF.</summary>
    public SyncOptions Sync { get; set; }

    /// <summary>The keyspace that the user has as the only database, or null.</summary>
    public string? OwnKeyspace => _own?[0];

    /// <summary>The keyspace of each database.</summary>
    public IReadOnlyList<string> Databases => _own ?? _portDatabases;

    /// <summary>The number of the selected database. A keyspace that has none counts as the one after the last.</summary>
    public int Database => Databases.TakeWhile(keyspace => keyspace != Keyspace).Count();

    /// <summary>The selected keyspace.</summary>
    public string Keyspace { get; set; } = portDatabases[0];

    public bool IsResp3 { get; set; }

    public string LastCommand { get; set; } = "NULL";

    public long Commands { get; set; }

    /// <summary>The commands since MULTI, or null outside a transaction.</summary>
    public QueuedTransaction? Transaction { get; set; }

    /// <summary>The watched keys, or null if there are none.</summary>
    public WatchedKeys? Watched { get; set; }

    /// <summary>Ends the wait of a blocked command, or null if there is none.</summary>
    public BlockedCommand? Blocked { get; set; }

    /// <summary>The subscriptions, or null if there has never been one.</summary>
    public Subscriptions? Subscriptions { get; set; }

    public bool IsSubscribed => Subscriptions is { IsEmpty: false };

    /// <summary>The setting of CLIENT REPLY for the following commands.</summary>
    public ReplyMode ReplyMode { get; set; }

    /// <summary>Whether the reply to the current command is discarded.</summary>
    public bool IsMuted { get; set; }

    /// <summary>Sets the user. If that changes the databases, database 0 is selected.</summary>
    public void SetUser(string user, string? ownKeyspace)
    {
        User = user;
        if (ownKeyspace == OwnKeyspace)
            return;
        _own = ownKeyspace is null ? null : [ownKeyspace];
        Keyspace = Databases[0];
    }

    /// <summary>Applies <see cref="ReplyMode"/> to the next command.</summary>
    public void BeginCommand()
    {
        IsMuted = ReplyMode != ReplyMode.On;
        if (ReplyMode == ReplyMode.Skip)
            ReplyMode = ReplyMode.On;
    }
}

/// <summary>Which commands get a reply: all, none, or all but the next.</summary>
internal enum ReplyMode
{
    On,
    Off,
    Skip,
}

/// <summary>What a client has said about itself before SYNC.</summary>
[Flags]
internal enum SyncOptions
{
    None = 0,

    /// <summary>It accepts a file that ends with a mark instead of starting with its length.</summary>
    EndMark = 1,

    /// <summary>It wants only the file, and no writes afterward.</summary>
    OnlyFile = 2,

    /// <summary>It is a server that would go on to serve the data.</summary>
    Replica = 4,

    WithoutKeys = 8,
    WithoutFunctions = 16,

    /// <summary>It reads the types of Valkey 9.</summary>
    Valkey = 32,
}
