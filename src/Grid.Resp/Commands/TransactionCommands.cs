using System.Runtime.InteropServices;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>MULTI, EXEC and WATCH. EXEC is one batch, conditional on the watched keys' versions.</summary>
internal static class TransactionCommands
{
    public static RespCommand[] All =>
    [
        new("MULTI", 1) { Handler = Begin, Traits = CommandTraits.NotInTransaction },
        new("EXEC", 1) { Router = Execute, Traits = CommandTraits.NotQueued },
        new("DISCARD", 1) { Handler = Discard, Traits = CommandTraits.NotQueued },
        new("WATCH", -2) { AsyncHandler = WatchAsync, Traits = CommandTraits.NotInTransaction },
        new("UNWATCH", 1) { Handler = Unwatch },
    ];

    private static void Begin(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.State.Transaction = new QueuedTransaction(session.State.Keyspace);
        reply.Ok();
    }

    private static void Execute(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        ClientState state = session.State;
        QueuedTransaction transaction = state.Transaction ?? throw new CommandException("ERR EXEC without MULTI");
        WatchedKeys? watched = state.Watched;
        (state.Transaction, state.Watched) = (null, null);
        if (transaction.HasFailed)
            throw new CommandException("EXECABORT Transaction discarded because of previous errors.");
        if (watched is { HasFailed: true })
            throw new CommandException("EXECABORT Transaction discarded because WATCH failed.");
        if (transaction.Commands.Exists(queued => LacksCode(session, queued.Command, queued.Request)))
        {
            session.Defer(command, new RespRequest(encoded), (_, _, reply) => FetchAndRunAsync(session, transaction, watched, reply), Scheduling.Exclusive);
            return;
        }

        TransactionRun run = new(session, transaction, watched);
        session.Defer(command, new RespRequest(encoded), (_, _, reply) => run.RunAsync(reply), run.Scheduling);
    }

    private static bool LacksCode(RespSession session, RespCommand command, RespRequest request) =>
        command.CodeSource?.IsReady(session, request.Arguments) == false;

    private static async Task FetchAndRunAsync(RespSession session, QueuedTransaction transaction, WatchedKeys? watched, RespWriter reply)
    {
        HashSet<(ICodeSource?, string)> fetched = [];
        foreach ((RespCommand command, RespRequest request, _) in transaction.Commands)
        {
            if (LacksCode(session, command, request) && fetched.Add((command.CodeSource, CommandException.Quote(request.Arguments[1]))))
                await command.CodeSource!.FetchAsync(session, request).ConfigureAwait(false);
        }

        await new TransactionRun(session, transaction, watched).RunAsync(reply).ConfigureAwait(false);
    }

    private static void Discard(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        _ = session.State.Transaction ?? throw new CommandException("ERR DISCARD without MULTI");
        session.State.Transaction = null;
        Unwatch(session, arguments, reply);
    }

    private static void Unwatch(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.State.Watched = null;
        reply.Ok();
    }

    private static async Task WatchAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        ClientState state = session.State;
        WatchedKeys watched = state.Watched ??= new WatchedKeys();
        bool hadFailed = watched.HasFailed;

        // A client that ignores an error of WATCH must not get an unconditional transaction.
        watched.HasFailed = true;
        Dictionary<int, List<byte[]>> byShard = [];
        for (int i = 1; i < request.Arguments.Count; i++)
        {
            byte[] key = ShardCommands.CheckKey(request.Arguments[i]).ToArray();
            (string, string) name = (state.Keyspace, Encoding.Latin1.GetString(key));
            if (watched.Versions.ContainsKey(name))
                continue;
            if (watched.Versions.Count == WatchedKeys.MaxKeys || (watched.Bytes += key.Length) > WatchedKeys.MaxBytes)
                throw CommandException.Limit($"a connection can watch at most {WatchedKeys.MaxKeys} keys and {WatchedKeys.MaxBytes >> 20} MiB");
            watched.Versions[name] = [];
            int shard = session.Server.Data.ShardOf(state.Keyspace, key);
            (CollectionsMarshal.GetValueRefOrAddDefault(byShard, shard, out _) ??= []).Add(key);
        }

        IEnumerable<Task<byte[]>> reads = byShard.Select(part => ReadVersionsAsync(session, part.Key, part.Value));
        byte[][] replies = await Task.WhenAll(reads).ConfigureAwait(false);
        foreach ((List<byte[]> keys, byte[] versions) in byShard.Values.Zip(replies))
            AddVersions(watched, state.Keyspace, keys, versions);
        watched.HasFailed = hadFailed;
        reply.Ok();
    }

    /// <summary>Returns the version of one key, or an array with those of several keys of a shard.</summary>
    private static Task<byte[]> ReadVersionsAsync(RespSession session, int shard, List<byte[]> keys)
    {
        string keyspace = session.State.Keyspace;
        RespRequest request = RespRequest.Build(command =>
        {
            if (keys is [var only])
            {
                command.Add("GRID.WATCH").Add(only);
                return;
            }

            command.Add("GRID.BATCH").Add("ATOMIC").Add(0);
            PooledBuffer watch = PooledBuffer.Rent(256);
            foreach (byte[] key in keys)
            {
                watch.Truncate(0);
                new CommandWriter(watch).Add("GRID.WATCH").Add(key);
                command.Add(keyspace).Add(watch.Span);
            }

            watch.Release();
        });
        return ShardCommands.CallAsync(session, new ShardCall(session, keyspace, shard, keys[0], isWrite: false), keys[0], request);
    }

    private static void AddVersions(WatchedKeys watched, string keyspace, List<byte[]> keys, byte[] versions)
    {
        RespReader reader = new(RespErrors.ThrowIfError(versions));
        if (keys.Count > 1)
            reader.Read();
        foreach (byte[] key in keys)
            watched.Versions[(keyspace, Encoding.Latin1.GetString(key))] = reader.Read().Text.ToArray();
    }
}
