using System.IO.Hashing;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The commands that wait. A shard never waits: it replies with null, and the port tries again when a key changes.</summary>
internal static class BlockingCommands
{
    /// <summary>Longer timeouts never elapse.</summary>
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(36_500);

    /// <summary>Starts BLPOP, BRPOP, BZPOPMIN and BZPOPMAX.</summary>
    public static void Pop(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded) =>
        Defer(session, command, encoded, new Wait(ParseSeconds(arguments[^1]), LineOf(command)) { TriesEachKey = true });

    /// <summary>Starts BLMPOP and BZMPOP.</summary>
    public static void PopMany(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded) =>
        Defer(session, command, encoded, new Wait(ParseSeconds(arguments[1]), LineOf(command)) { TimeoutIndex = 1 });

    /// <summary>Starts BLMOVE and BRPOPLPUSH.</summary>
    public static void Move(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded) =>
        Defer(session, command, encoded, new Wait(ParseSeconds(arguments[^1]), LineOf(command)) { MaxKeys = 1, EndsOnWrongType = true });

    /// <summary>Starts XREAD and XREADGROUP.</summary>
    public static void ReadStreams(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        (long timeoutMs, int timeoutIndex, string? group) = (-1, 0, null);
        for (int i = 1; i + 1 < arguments.Count && !arguments.Is(i, "STREAMS"u8); i++)
        {
            if (arguments.Is(i, "GROUP"u8))
                (group, i) = ($"group {Encoding.Latin1.GetString(arguments[i + 1])}", i + 2);
            else if (arguments.Is(i, "BLOCK"u8) && !NumberText.TryParse(arguments[timeoutIndex = ++i], out timeoutMs))
                timeoutMs = -1;
        }

        // The shard reports an invalid timeout.
        if (timeoutMs < 0)
        {
            ShardCommands.Forward(session, command, arguments, encoded);
            return;
        }

        Wait wait = new(ToTimeout(timeoutMs), group)
        {
            TimeoutIndex = timeoutIndex,
            EndsOnWrongType = group is not null,
            EndsOnDelete = group is not null,
            PinsIds = group is null,
        };
        Defer(session, command, encoded, wait);
    }

    /// <summary>Converts milliseconds, of which 0 means no limit.</summary>
    public static TimeSpan ToTimeout(double milliseconds) =>
        milliseconds == 0 || milliseconds > MaxTimeout.TotalMilliseconds ? Timeout.InfiniteTimeSpan : TimeSpan.FromMilliseconds(Math.Ceiling(milliseconds));

    /// <summary>Runs a wait that other connections can see and end, and that ends with the connection.</summary>
    /// <returns>False if it was ended early.</returns>
    /// <exception cref="CommandException">CLIENT UNBLOCK ended it with an error.</exception>
    public static async Task<bool> BlockAsync(RespSession session, Func<BlockedCommand, Task> wait)
    {
        using BlockedCommand blocked = new(session.Disconnected);
        session.State.Blocked = blocked;
        try
        {
            await wait(blocked).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException) when (blocked.Token.IsCancellationRequested)
        {
            if (session.Disconnected.IsCancellationRequested)
                session.End();
            return blocked.EndsWithError ? throw new CommandException("UNBLOCKED client unblocked via CLIENT UNBLOCK") : false;
        }
        finally
        {
            session.State.Blocked = null;
        }
    }

    private static string LineOf(RespCommand command) => command.Name.StartsWith("BZ", StringComparison.Ordinal) ? "zset" : "list";

    private static TimeSpan ParseSeconds(ReadOnlySpan<byte> text)
    {
        if (!NumberText.TryParse(text, out double seconds))
            throw new CommandException("ERR timeout is not a float or out of range");
        if (seconds < 0)
            throw new CommandException("ERR timeout is negative");
        return seconds * 1000 < long.MaxValue ? ToTimeout(seconds * 1000) : throw new CommandException("ERR timeout is out of range");
    }

    private static void Defer(RespSession session, RespCommand command, ReadOnlySpan<byte> encoded, Wait wait) =>
        session.Defer(command, new RespRequest(encoded), (_, request, reply) => RunAsync(session, command.Spec!, request, wait, reply), Scheduling.Blocking);

    private static async Task RunAsync(RespSession session, CommandSpec spec, RespRequest request, Wait wait, RespWriter reply)
    {
        int[] keys = [.. ShardCommands.FindKeys(spec, request.Arguments)];
        if (keys.Length == 0)
        {
            // The command is invalid, and the shard says why.
            reply.Raw(await ShardCommands.CallAsync(session, request).ConfigureAwait(false));
            return;
        }

        bool spansShards = ShardCommands.SpansShards(session, spec, request.Arguments);
        RespRequest attempt = wait.PinsIds ? await PinIdsAsync(session, request, keys).ConfigureAwait(false) : request;

        // A wait on several shards can be held up by one of them, so others must not queue behind it.
        KeyWait awaited = new([.. keys.Take(wait.MaxKeys).Select(index => request.Arguments[index].ToArray())], wait.Line, wait.Timeout);
        awaited = awaited with
        {
            Line = spansShards && wait.Line is not null ? $"{wait.Line} on {string.Join(' ', ShardsOf(session, request, keys))}" : wait.Line,
            Source = wait.Line is null ? null : Encoding.Latin1.GetBytes(wait.Line),
            Request = HashOf(session, request, wait),
        };
        GridValue<byte[]> found = default;
        await BlockAsync(session, async blocked => found = await WaitAsync(session, blocked, wait, awaited, attempt).ConfigureAwait(false))
            .ConfigureAwait(false);
        if (found.Found)
            reply.Raw(found.Value);
        else
            reply.NullArray();
    }

    private static IEnumerable<int> ShardsOf(RespSession session, RespRequest request, int[] keys) =>
        keys.Select(index => session.Server.Data.ShardOf(session.State.Keyspace, request.Arguments[index])).Distinct().Order();

    /// <summary>Returns the <see cref="KeyWait.Request"/> of a command.</summary>
    private static ulong HashOf(RespSession session, RespRequest request, Wait wait)
    {
        ulong hash = session.Server.Users.PrincipalOf(session.State.User);
        for (int i = 1; i < request.Arguments.Count; i++)
            hash = i == wait.TimeoutIndex.GetOffset(request.Arguments.Count) ? hash : XxHash3.HashToUInt64(request.Arguments[i], (long)hash);
        return hash;
    }

    private static ValueTask<GridValue<byte[]>> WaitAsync(
        RespSession session, BlockedCommand blocked, Wait wait, KeyWait awaited, RespRequest request)
    {
        bool hasWaited = false;
        RespRequest[] attempts = [request];
        (blocked.Keys, blocked.EndsOnDelete) = (awaited.Keys, wait.EndsOnDelete);
        awaited = awaited with { OnJoined = () => blocked.IsWaiting = !blocked.Token.IsCancellationRequested };
        return session.Server.Data.WaitAsync(session.State.Keyspace, awaited, AttemptAsync, blocked.Token);

        async ValueTask<GridValue<byte[]>> AttemptAsync(WaitTicket ticket)
        {
            blocked.Wait = ticket;
            (bool isUnavailable, bool hasOtherType) = (false, false);
            foreach (RespRequest attempt in attempts)
            {
                byte[] reply = await ShardCommands.CallAsync(session, attempt).ConfigureAwait(false);
                if (wait.TriesEachKey && attempts.Length == 1 && awaited.Keys.Length > 1 && RespErrors.IsCrossShard(reply))
                {
                    attempts = [.. awaited.Keys.Select(key => RespRequest.Build(command => command.Add(request.Arguments[0]).Add(key).Add(0)))];
                    return await AttemptAsync(ticket).ConfigureAwait(false);
                }

                if (reply.StartsWith("-TRYAGAIN"u8) || reply.StartsWith("-NOREPLICAS"u8))
                    isUnavailable = true;
                else if (hasWaited && !wait.EndsOnWrongType && reply.StartsWith("-WRONGTYPE"u8))
                    hasOtherType = true;
                else if (!new RespReader(reply).Read().IsNull)
                    return new(true, reply);
            }

            (hasWaited, ticket.IgnoresError) = (hasWaited || !isUnavailable, hasOtherType);
            return isUnavailable ? throw new GridUnavailableException("A shard of the command's keys is unavailable.") : default;
        }
    }

    /// <summary>Replaces each <c>$</c> of an XREAD with the stream's last ID, so that no entry is missed between two attempts.</summary>
    private static async Task<RespRequest> PinIdsAsync(RespSession session, RespRequest request, int[] keys)
    {
        Dictionary<int, byte[]> ids = [];
        foreach (int key in keys.Where(key => request.Arguments.Is(key + keys.Length, "$"u8)))
        {
            RespRequest query = RespRequest.Build(command => command.Add("XREVRANGE").Add(request.Arguments[key]).Add("+").Add("-").Add("COUNT").Add(1));
            ids[key + keys.Length] = FirstId(RespErrors.ThrowIfError(await ShardCommands.CallAsync(session, query).ConfigureAwait(false)));
        }

        return ids.Count == 0 ? request : RespRequest.Build(command =>
        {
            for (int i = 0; i < request.Arguments.Count; i++)
                command.Add(ids.TryGetValue(i, out byte[]? id) ? id : request.Arguments[i]);
        });
    }

    private static byte[] FirstId(byte[] entries)
    {
        RespReader reader = new(entries);
        if (reader.Read().Number == 0)
            return [.. "0-0"u8];
        reader.Read();
        return reader.Read().Text.ToArray();
    }

    /// <summary>How a command waits.</summary>
    /// <param name="Timeout">The maximum time.</param>
    /// <param name="Line">The name of the commands that compete for the same elements, or null if it consumes nothing.</param>
    private sealed record Wait(TimeSpan Timeout, string? Line)
    {
        /// <summary>The position of the timeout among the arguments.</summary>
        public Index TimeoutIndex { get; init; } = ^1;

        /// <summary>How many of its first keys can end the wait.</summary>
        public int MaxKeys { get; init; } = int.MaxValue;

        /// <summary>Whether its keys are tried one after another if a change of the routing prevents a call on several shards.</summary>
        public bool TriesEachKey { get; init; }

        /// <summary>Whether a key that gets another type during the wait ends it with an error.</summary>
        public bool EndsOnWrongType { get; init; }

        /// <inheritdoc cref="BlockedCommand.EndsOnDelete"/>
        public bool EndsOnDelete { get; init; }

        public bool PinsIds { get; init; }
    }
}
