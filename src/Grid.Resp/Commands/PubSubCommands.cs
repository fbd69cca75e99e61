using Grid.Client.Topics;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>Publish and subscribe, on the cluster's topics. The sharded commands have separate channels.</summary>
internal static class PubSubCommands
{
    public static RespCommand[] All =>
    [
        new("PUBLISH", 3) { AsyncHandler = PublishAsync, Guard = CheckPublish, Scheduling = Scheduling.AfterWrites },
        new("SPUBLISH", 3) { AsyncHandler = PublishAsync, Guard = CheckPublish, Scheduling = Scheduling.AfterWrites },
        .. Family("", SubscriptionKind.Channel),
        .. Family("P", SubscriptionKind.Pattern),
        .. Family("S", SubscriptionKind.Shard),
        new("PUBSUB CHANNELS", -2) { AsyncHandler = ListChannelsAsync, Permissions = GridPermissions.View },
        new("PUBSUB SHARDCHANNELS", -2) { AsyncHandler = ListChannelsAsync, Permissions = GridPermissions.View },
        new("PUBSUB NUMSUB", -2) { AsyncHandler = CountSubscribersAsync, Permissions = GridPermissions.View },
        new("PUBSUB SHARDNUMSUB", -2) { AsyncHandler = CountSubscribersAsync, Permissions = GridPermissions.View },
        new("PUBSUB NUMPAT", 2) { AsyncHandler = CountPatternsAsync, Permissions = GridPermissions.View },
    ];

    private static RespCommand[] Family(string prefix, SubscriptionKind kind)
    {
        const CommandTraits Traits = CommandTraits.Subscribed | CommandTraits.NeverMuted;
        (string subscribe, string unsubscribe) = ($"{prefix.ToLowerInvariant()}subscribe", $"{prefix.ToLowerInvariant()}unsubscribe");
        return
        [
            new($"{prefix}SUBSCRIBE", -2)
            {
                AsyncHandler = (session, request, reply) => SubscribeAsync(session, kind, subscribe, Names(request.Arguments, 1), reply),
                Scheduling = Scheduling.Concurrent,
                Traits = Traits | CommandTraits.NotInTransaction,
            },
            new($"{prefix}UNSUBSCRIBE", -1)
            {
                Handler = (session, arguments, reply) => Unsubscribe(session, kind, unsubscribe, Names(arguments, 1), reply),
                Traits = Traits,
            },
        ];
    }

    private static byte[][] Names(CommandArguments arguments, int first)
    {
        byte[][] names = new byte[arguments.Count - first][];
        for (int i = 0; i < names.Length; i++)
            names[i] = arguments[first + i].ToArray();
        return names;
    }

    private static async Task PublishAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CheckPublish(session, session.State.Keyspace, request.Arguments);
        (byte[] channel, byte[] payload) = (request.Arguments[1].ToArray(), request.Arguments[2].ToArray());
        bool isSharded = request.Arguments.Is(0, "SPUBLISH"u8);
        reply.Integer(await session.Server.Topics.PublishToAsync(channel, payload, isSharded).ConfigureAwait(false));
    }

    private static void CheckPublish(RespSession session, string keyspace, CommandArguments arguments)
    {
        ReadOnlySpan<byte> channel = arguments[1];
        if (channel.Length > TopicLimits.MaxNameBytes || arguments[2].Length > TopicLimits.MaxPayloadBytes)
            throw CommandException.Limit($"a channel name can have at most 64 KiB, and a message {TopicLimits.MaxPayloadBytes >> 20} MiB");
        RespServer server = session.Server;
        if (server.Users is { HasUsers: true } users && users.Find(session.State.User)?.OnTopic(channel).HasFlag(GridPermissions.Write) != true)
            throw server.Deny(session.State, "PUBLISH", UserGrant.ForTopic(channel, isPattern: false, GridPermissions.Write));
    }

    /// <summary>The confirmations have their position among the replies already, so they precede the first message.</summary>
    private static async Task SubscribeAsync(RespSession session, SubscriptionKind kind, string command, byte[][] names, RespWriter reply)
    {
        Subscriptions subscriptions = session.State.Subscriptions ??= new Subscriptions(session);
        subscriptions.Check(kind, names);
        Task[] added = new Task[names.Length];
        for (int i = 0; i < names.Length; i++)
        {
            added[i] = subscriptions.AddAsync(kind, names[i]);
            Confirm(subscriptions, kind, command, names[i], reply);
        }

        try
        {
            await Task.WhenAll(added).ConfigureAwait(false);
        }
        catch
        {
            // The client could not tell which of its subscriptions exist. It subscribes again after it has reconnected.
            session.End();
            throw;
        }
    }

    private static void Unsubscribe(RespSession session, SubscriptionKind kind, string command, byte[][] names, RespWriter reply)
    {
        Subscriptions subscriptions = session.State.Subscriptions ??= new Subscriptions(session);
        names = names.Length > 0 ? names : subscriptions.Names(kind);
        if (names.Length == 0)
            Confirm(subscriptions, kind, command, null, reply);
        foreach (byte[] name in names)
        {
            subscriptions.Remove(kind, name);
            Confirm(subscriptions, kind, command, name, reply);
        }
    }

    private static void Confirm(Subscriptions subscriptions, SubscriptionKind kind, string command, byte[]? name, RespWriter reply)
    {
        reply.Push(3);
        reply.Bulk(command);
        if (name is null)
            reply.Null();
        else
            reply.Bulk(name);
        reply.Integer(kind == SubscriptionKind.Shard
            ? subscriptions.Count(kind)
            : subscriptions.Count(SubscriptionKind.Channel) + subscriptions.Count(SubscriptionKind.Pattern));
    }

    private static async Task ListChannelsAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        byte[][] patterns = Names(request.Arguments, 2);
        if (patterns.Length > 1)
            throw CommandException.SubcommandSyntax(request.Arguments[1], "PUBSUB");
        bool isSharded = request.Arguments.Is(1, "SHARDCHANNELS"u8);
        byte[]? pattern = patterns.FirstOrDefault();
        IClusterTopics topics = session.Server.Topics;
        byte[][] channels = session.CoversAllSilos()
            ? await topics.GetChannelsAsync(pattern, isSharded).ConfigureAwait(false)
            : [.. topics.GetLocalFilters()
                .Where(filter => !filter.IsPattern && filter.IsSharded == isSharded)
                .Where(filter => pattern is null || Glob.IsMatch(pattern, filter.Name))
                .Select(static filter => filter.Name)];
        reply.Array(channels.Length);
        Array.ForEach(channels, channel => reply.Bulk(channel));
    }

    private static async Task CountSubscribersAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        byte[][] channels = Names(request.Arguments, 2);
        bool isSharded = request.Arguments.Is(1, "SHARDNUMSUB"u8);
        reply.Array(2 * channels.Length);
        foreach (byte[] channel in channels)
        {
            reply.Bulk(channel);
            reply.Integer(session.CoversAllSilos()
                ? await session.Server.Topics.CountSubscribersAsync(channel, isSharded).ConfigureAwait(false)
                : session.Server.Topics.CountLocalSubscribers(new TopicFilter(channel, IsSharded: isSharded)));
        }
    }

    private static async Task CountPatternsAsync(RespSession session, RespRequest request, RespWriter reply) =>
        reply.Integer(session.CoversAllSilos()
            ? await session.Server.Topics.CountPatternsAsync().ConfigureAwait(false)
            : session.Server.Topics.GetLocalFilters().Count(static filter => filter.IsPattern));
}
