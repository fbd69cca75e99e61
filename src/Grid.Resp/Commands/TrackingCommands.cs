using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>CLIENT TRACKING and the related subcommands, for client-side caches.</summary>
internal static class TrackingCommands
{
    /// <summary>The arguments are a client's ID, 1 for all keys or else 0, and the keys. The reply is 1 if the silo has that client.</summary>
    public const string InvalidateRequest = "INVALIDATE";

    private const int MaxPrefixes = 1024;
    private const int MaxPrefixBytes = 64 << 10;

    public static RespCommand[] All =>
    [
        new("CLIENT TRACKING", -3) { AsyncHandler = SetAsync, Traits = CommandTraits.NotInTransaction },
        new("CLIENT CACHING", 3) { Handler = SetCaching, Traits = CommandTraits.NotInTransaction },
        new("CLIENT GETREDIR", 2) { Handler = static (session, _, reply) => reply.Integer(session.State.Tracker?.Options.Redirect ?? -1) },
        new("CLIENT TRACKINGINFO", 2) { Handler = Describe },
    ];

    public static void ServeInvalidate(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        byte[][] keys = new byte[arguments.Count - 3][];
        for (int i = 0; i < keys.Length; i++)
            keys[i] = arguments[i + 3].ToArray();
        RespSession? receiver = server.Clients.Find(arguments.Integer(1));
        if (receiver is not null && (arguments.Integer(2) == 1 || keys.Length > 0))
            Tracker.Deliver(receiver, keys.Length > 0 ? keys : null);
        reply.Integer(receiver is not null);
    }

    /// <summary>Delivers keys, or null for all, to a client. Without keys, it only checks that the client exists.</summary>
    private static async Task<bool> RedirectAsync(RespServer server, long client, byte[][]? keys)
    {
        if (server.Clients.Find(client) is not { } receiver)
        {
            return await PeerRequests.FindClientsAsync(server, command =>
            {
                command.Add(InvalidateRequest).Add(client).Add(keys is null ? 1 : 0);
                Array.ForEach(keys ?? [], key => command.Add(key));
            }).ConfigureAwait(false) > 0;
        }

        if (keys is not [])
            Tracker.Deliver(receiver, keys);
        return true;
    }

    private static async Task SetAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        (RespServer server, ClientState state) = (session.Server, session.State);
        TrackingOptions options = Parse(request.Arguments);
        if (request.Arguments.Is(2, "OFF"u8))
        {
            // Replies to earlier commands may still be waiting for their invalidations.
            if (state.Tracker is { } ending)
                await ending.CatchUpAsync().ConfigureAwait(false);
            server.Tracking.Stop(state);
            reply.Ok();
            return;
        }

        options = request.Arguments.Is(2, "ON"u8) ? Combine(state.Tracker?.Options, options) : throw CommandException.Syntax();
        if (options.IsBroadcast)
            server.Demand(state, GridPermissions.Scan, "CLIENT TRACKING BCAST", state.Keyspace);
        if (options.Redirect != 0 && !await RedirectAsync(server, options.Redirect, []).ConfigureAwait(false))
            throw new CommandException("ERR The client ID you want redirect to does not exist");
        Tracker tracker = state.Tracker ??= new Tracker(session, options, (client, keys) => RedirectAsync(server, client, keys));
        tracker.Options = options;
        Task starting = server.Tracking.StartAsync(tracker);
        await starting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The connection may have been disposed before the tracker joined.
        if (!starting.IsCompletedSuccessfully || server.Clients.Find(state.Id) is null)
        {
            state.Tracker = tracker;
            server.Tracking.Stop(state);
        }

        await starting.ConfigureAwait(false);
        reply.Ok();
    }

    private static TrackingOptions Parse(CommandArguments arguments)
    {
        TrackingOptions options = new();
        for (int i = 3; i < arguments.Count; i++)
        {
            bool hasValue = i + 1 < arguments.Count;
            options = arguments.Is(i, "REDIRECT"u8) && hasValue && options.Redirect == 0 ? options with { Redirect = arguments.Integer(++i) }
                : arguments.Is(i, "PREFIX"u8) && hasValue && options.Prefixes.Length <= MaxPrefixes
                    ? options with { Prefixes = [.. options.Prefixes, arguments[++i].ToArray()] }
                : arguments.Is(i, "BCAST"u8) ? options with { IsBroadcast = true }
                : arguments.Is(i, "OPTIN"u8) ? options with { IsOptIn = true }
                : arguments.Is(i, "OPTOUT"u8) ? options with { IsOptOut = true }
                : arguments.Is(i, "NOLOOP"u8) ? options with { IsNoLoop = true }
                : throw CommandException.Syntax();
        }

        return options;
    }

    /// <summary>Checks the options of CLIENT TRACKING ON, and adds the prefixes that are already in effect.</summary>
    private static TrackingOptions Combine(TrackingOptions? current, TrackingOptions options)
    {
        if (options is { IsBroadcast: false, Prefixes.Length: > 0 })
            throw new CommandException("ERR PREFIX option requires BCAST mode to be enabled");
        if (current is not null && current.IsBroadcast != options.IsBroadcast)
            throw CannotSwitch("BCAST mode on/off");
        if (options.IsBroadcast && (options.IsOptIn || options.IsOptOut))
            throw new CommandException("ERR OPTIN and OPTOUT are not compatible with BCAST");
        if (options.IsOptIn && options.IsOptOut)
            throw new CommandException("ERR You can't specify both OPTIN mode and OPTOUT mode");
        if (current is not null && ((current.IsOptIn && options.IsOptOut) || (current.IsOptOut && options.IsOptIn)))
            throw CannotSwitch("OPTIN/OPTOUT mode");
        byte[][] prefixes = [.. current?.Prefixes ?? [], .. options is { IsBroadcast: true, Prefixes: [] } ? [[]] : options.Prefixes];
        prefixes = [.. prefixes.DistinctBy(Encoding.Latin1.GetString)];
        if (prefixes.Length > MaxPrefixes || prefixes.Sum(static prefix => (long)prefix.Length) > MaxPrefixBytes)
            throw CommandException.Limit($"a connection can track at most {MaxPrefixes} prefixes of {MaxPrefixBytes >> 10} KiB in total");
        return options with { Prefixes = prefixes };
    }

    private static CommandException CannotSwitch(string mode) =>
        new($"ERR You can't switch {mode} before disabling tracking for this client, and then re-enabling it with a different mode.");

    private static void SetCaching(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        Tracker tracker = session.State.Tracker ?? throw new CommandException(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled");
        bool isYes = arguments.Choice(2, "YES"u8, "NO"u8);
        if (isYes && !tracker.Options.IsOptIn)
            throw new CommandException("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
        if (!isYes && !tracker.Options.IsOptOut)
            throw new CommandException("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
        tracker.Caching = isYes;
        reply.Ok();
    }

    private static void Describe(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        Tracker? tracker = session.State.Tracker;
        TrackingOptions options = tracker?.Options ?? new TrackingOptions { Redirect = -1 };
        (bool IsSet, string Name)[] flags =
        [
            (true, tracker is null ? "off" : "on"), (options.IsBroadcast, "bcast"), (options.IsOptIn, "optin"), (options.IsOptOut, "optout"),
            (tracker?.Caching == true, "caching-yes"), (tracker?.Caching == false, "caching-no"), (options.IsNoLoop, "noloop"),
            (tracker?.IsRedirectBroken == true, "broken_redirect"),
        ];
        reply.Map(3);
        reply.Field("flags").Set(flags.Count(static flag => flag.IsSet));
        foreach ((_, string name) in flags.Where(static flag => flag.IsSet))
            reply.Bulk(name);
        reply.Field("redirect").Integer(options.Redirect);
        reply.Field("prefixes").Array(options.Prefixes.Length);
        foreach (byte[] prefix in options.Prefixes)
            reply.Bulk(prefix);
    }
}
