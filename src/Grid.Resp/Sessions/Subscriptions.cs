using System.Text;
using Grid.Client.Topics;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>The family of commands that a subscription belongs to.</summary>
internal enum SubscriptionKind
{
    Channel,
    Pattern,
    Shard,
}

/// <summary>One connection's subscriptions to topics and keyspace notifications. It adds their messages to the connection's replies.</summary>
/// <remarks>Thread-safe. Messages arrive on publishers' threads, so delivery never takes the session's lock.</remarks>
internal sealed class Subscriptions : IDisposable
{
    /// <summary>The maximum number of subscriptions of each kind.</summary>
    public const int MaxCount = 250_000;

    /// <summary>The maximum total length of their names.</summary>
    public const int MaxNameBytes = 32 << 20;

    /// <summary>The unwritten output from which a message closes the connection instead.</summary>
    public const long MaxOutputBytes = 32 << 20;

    /// <summary>The unwritten output above which a subscriber can stay for only <see cref="SoftLimitTime"/>.</summary>
    public const long SoftOutputBytes = 8 << 20;

    public static readonly TimeSpan SoftLimitTime = TimeSpan.FromSeconds(60);

    [ThreadStatic]
    private static ReusableBuffer? _message;

    private readonly Lock _lock = new();
    private readonly RespSession _session;
    private readonly Group[] _groups;
    private (UserTable Users, string User) _authorized;
    private long _nameBytes;
    private long? _behindSince;

    public Subscriptions(RespSession session)
    {
        _session = session;
        _groups = [.. Enum.GetValues<SubscriptionKind>().Select(kind => new Group(this, kind))];
        _authorized = (session.Server.Users, session.State.User);
    }

    public bool IsEmpty => Array.TrueForAll(_groups, static group => group.Sources.Count == 0);

    /// <summary>Whether the client has asked for <see cref="ReconfigureNotices"/>, which need no permission.</summary>
    public bool WantsReconfigureNotices { get; private set; }

    /// <summary>A Sentinel's channels carry only its own events, and aren't topics.</summary>
    private bool IsOnSentinel => _session.State.Role == PortRole.Sentinel;

    public int Count(SubscriptionKind kind) => _groups[(int)kind].Sources.Count;

    public byte[][] Names(SubscriptionKind kind)
    {
        lock (_lock)
            return [.. _groups[(int)kind].Sources.Keys.Select(static filter => filter.Name)];
    }

    /// <summary>Checks that the connection may add all of some subscriptions.</summary>
    /// <exception cref="CommandException">It lacks a permission or would exceed a limit.</exception>
    public void Check(SubscriptionKind kind, byte[][] names)
    {
        if (Count(kind) + names.Length > MaxCount || _nameBytes + names.Sum(static name => (long)name.Length) > MaxNameBytes)
            throw CommandException.Limit($"a connection can have at most {MaxCount} subscriptions of one kind, and {MaxNameBytes >> 20} MiB of names");
        foreach (byte[] name in names)
        {
            if (name.Length > TopicLimits.MaxNameBytes)
                throw CommandException.Limit($"a channel name can have at most {TopicLimits.MaxNameBytes} bytes");

            // Without a permission, that subscription receives only the port's notices.
            if (IsReconfigureChannel(kind, name))
                continue;
            Sources allowed = Permit(FilterOf(kind, name));
            if (!IsOnSentinel && !allowed.HasTopic && (allowed.Databases.Length == 0 || !name.AsSpan().StartsWith("__key"u8)))
                throw _session.Server.Deny(_session.State, "SUBSCRIBE", GrantFor(FilterOf(kind, name)));
        }
    }

    /// <summary>Adds a subscription, which counts at once. It receives every message that is published after the task has completed.</summary>
    public Task AddAsync(SubscriptionKind kind, byte[] name)
    {
        (Group group, TopicFilter filter) = (_groups[(int)kind], FilterOf(kind, name));
        Sources sources = Permit(filter);
        lock (_lock)
        {
            if (!group.Sources.TryAdd(filter, sources))
                return Task.CompletedTask;
            _nameBytes += name.Length;
            WantsReconfigureNotices |= IsReconfigureChannel(kind, name);
        }

        Task topic = sources.HasTopic ? _session.Server.Topics.SubscribeAsync(filter, group) : Task.CompletedTask;
        return Task.WhenAll(sources.Databases.Select(database => database.SubscribeAsync(filter, group.Events)).Append(topic));
    }

    /// <summary>Removes a subscription if it exists. None of its messages is delivered afterward.</summary>
    public void Remove(SubscriptionKind kind, byte[] name)
    {
        (Group group, TopicFilter filter) = (_groups[(int)kind], FilterOf(kind, name));
        Sources sources;
        lock (_lock)
        {
            if (!group.Sources.Remove(filter, out sources))
                return;
            _nameBytes -= name.Length;
            WantsReconfigureNotices &= !IsReconfigureChannel(kind, name);
        }

        _ = _session.Server.Topics.UnsubscribeAsync(filter, group);
        Array.ForEach(sources.Databases, database => database.Unsubscribe(filter, group.Events));
    }

    /// <summary>Delivers a message of the port itself to each subscription that matches.</summary>
    public void Notify(byte[] channel, byte[] payload)
    {
        Deliver(_groups[(int)SubscriptionKind.Channel], new TopicFilter(channel), channel, payload);
        foreach (byte[] pattern in Names(SubscriptionKind.Pattern).Where(pattern => Glob.IsMatch(pattern, channel)))
            Deliver(_groups[(int)SubscriptionKind.Pattern], new TopicFilter(pattern, IsPattern: true), channel, payload);
    }

    /// <summary>Applies the soft limit. Call this after each write, and periodically while one waits.</summary>
    public void CheckOutput()
    {
        TimeProvider time = _session.Server.Time;
        lock (_lock)
        {
            _behindSince = _session.Replies.Bytes > SoftOutputBytes && !IsEmpty ? _behindSince ?? time.GetTimestamp() : null;
            if (_behindSince is { } since && time.GetElapsedTime(since) >= SoftLimitTime)
                _session.Peer.Close($"the subscriber has been more than {SoftOutputBytes >> 20} MiB behind for {SoftLimitTime.TotalSeconds} s");
        }
    }

    public void Dispose()
    {
        foreach (Group group in _groups)
            Array.ForEach(Names(group.Kind), name => Remove(group.Kind, name));
    }

    private static bool IsReconfigureChannel(SubscriptionKind kind, byte[] name) =>
        kind == SubscriptionKind.Channel && name.AsSpan().EndsWith(ReconfigureNotices.Channel);

    private static TopicFilter FilterOf(SubscriptionKind kind, byte[] name) =>
        new(name, IsPattern: kind == SubscriptionKind.Pattern, IsSharded: kind == SubscriptionKind.Shard);

    /// <summary>Returns the grant that a subscription needs. Keyspace notifications need one on their keyspace.</summary>
    private UserGrant GrantFor(TopicFilter filter) =>
        filter.Name.AsSpan().StartsWith("__key"u8) && FindDatabases(filter) is [var database, ..]
            ? UserGrant.For(database.Keyspace, GridPermissions.Scan)
            : UserGrant.ForTopic(filter.Name, filter.IsPattern, GridPermissions.Read);

    private DatabaseEvents[] FindDatabases(TopicFilter filter) =>
        Array.FindAll(_session.Server.Events.DatabasesOf(_session.State), database => !filter.IsSharded && database.MayMatch(filter));

    /// <summary>Returns what the connection's user may receive for a filter.</summary>
    private Sources Permit(TopicFilter filter)
    {
        if (IsOnSentinel)
            return new Sources(HasTopic: false, []);
        UserTable users = _session.Server.Users;
        KnownUser? user = users.Find(_session.State.User);
        return new Sources(
            !users.HasUsers || user?.OnTopic(filter.Name, filter.IsPattern).HasFlag(GridPermissions.Read) == true,
            Array.FindAll(FindDatabases(filter), database =>
                !users.HasUsers || user?.On(Encoding.UTF8.GetBytes(database.Keyspace)).HasFlag(GridPermissions.Scan) == true));
    }

    private bool IsStillAuthorized()
    {
        (UserTable Users, string User) current = (_session.Server.Users, _session.State.User);
        if (current == _authorized)
            return true;
        foreach ((TopicFilter filter, Sources used) in _groups.SelectMany(static group => group.Sources))
        {
            Sources allowed = Permit(filter);
            if ((used.HasTopic && !allowed.HasTopic) || used.Databases.Except(allowed.Databases).Any())
                return false;
        }

        _authorized = current;
        return true;
    }

    private void Deliver(Group group, TopicFilter filter, byte[] channel, byte[] payload)
    {
        lock (_lock)
        {
            if (!group.Sources.ContainsKey(filter))
                return;
            if (!IsStillAuthorized())
                _session.Peer.Close("the user no longer has the permissions for its subscriptions");
            else if (_session.Replies.Bytes > MaxOutputBytes)
                _session.Peer.Close($"the subscriber has fallen more than {MaxOutputBytes >> 20} MiB behind");
            else
                Write(group.Kind, filter, channel, payload);
        }
    }

    private void Write(SubscriptionKind kind, TopicFilter filter, byte[] channel, byte[] payload)
    {
        ReusableBuffer buffer = _message ??= new ReusableBuffer();
        RespWriter message = new(buffer.Buffer, _session.State.IsResp3);
        message.Push(filter.IsPattern ? 4 : 3);
        message.Bulk(filter.IsPattern ? "pmessage"u8 : kind == SubscriptionKind.Shard ? "smessage"u8 : "message"u8);
        if (filter.IsPattern)
            message.Bulk(filter.Name);
        message.Bulk(channel);
        message.Bulk(payload);
        _session.Replies.Append(message.Buffer.Span, isMessage: true);
        buffer.Clear();
    }

    /// <summary>Where the messages of a subscription come from.</summary>
    private readonly record struct Sources(bool HasTopic, DatabaseEvents[] Databases);

    /// <summary>The subscriptions of one kind.</summary>
    private sealed class Group(Subscriptions owner, SubscriptionKind kind) : ITopicSubscriber
    {
        public SubscriptionKind Kind => kind;

        public Dictionary<TopicFilter, Sources> Sources { get; } = [];

        /// <summary>Receives the group's keyspace notifications.</summary>
        public ITopicSubscriber Events =>
            field ??= owner._session.CoversAllSilos() ? this : new SlotEventFilter(this, owner._session.Server.Cluster);

        public void OnMessage(TopicFilter filter, byte[] channel, byte[] payload) => owner.Deliver(this, filter, channel, payload);

        public void OnGap()
        {
            // RESP has no way to report it, and promises only delivery at most once.
        }

        public void OnClosed(Exception reason) => owner._session.Peer.Close(null);
    }
}
