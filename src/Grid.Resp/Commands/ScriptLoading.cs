using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Scripting;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>Scripts by hash. The port keeps their texts, and other silos <see cref="ScriptFetches">fetch</see> them.</summary>
/// <remarks>
/// SCRIPT LOAD also adds the script to the <see cref="SharedScripts"/>, where the other ports find it. If that shard is unavailable,
/// they answer NOSCRIPT, and their clients send the text. A transaction carries the text, so that SCRIPT FLUSH cannot fail a part of it.
/// </remarks>
internal static class ScriptLoading
{
    public const string FlushRequest = "FLUSH-SCRIPTS";
    public const string TextRequest = "SCRIPT-TEXT";

    /// <summary>The size from which a script travels by hash. A shorter text costs no more to send than to look up.</summary>
    public const int MinHashedBytes = 512;

    private static readonly SharedSource Source = new();

    /// <summary>Returns the subcommands of SCRIPT.</summary>
    /// <param name="checkSyntax">Throws <see cref="CommandException"/> for an invalid script.</param>
    public static RespCommand[] Subcommands(Action<ReadOnlySpan<byte>> checkSyntax) =>
    [
        new("SCRIPT LOAD", 3)
        {
            Scheduling = Scheduling.Concurrent,
            AsyncHandler = async (session, request, reply) =>
            {
                checkSyntax(request.Arguments[2]);
                string sha = session.Server.Scripts.Load(request.Arguments[2]);
                await CallSharedAsync(session, isWrite: true, add => add.Add("ADD").Add(sha).Add(request.Arguments[2])).ConfigureAwait(false);
                reply.Bulk(sha);
            },
        },
        new("SCRIPT EXISTS", -3) { AsyncHandler = ExistAsync },
        new("SCRIPT SHOW", 3) { AsyncHandler = ShowAsync, Permissions = GridPermissions.Administer },
        new("SCRIPT FLUSH", -2) { AsyncHandler = FlushAsync, Permissions = GridPermissions.Administer },
    ];

    /// <summary>Returns the variant of EVAL or EVAL_RO that takes a hash.</summary>
    public static RespCommand ByHash(string name, CommandSpec evaluate) => WithCode(name, evaluate, Source) with { Router = ForwardByHash };

    /// <summary>Returns a command that names a script or function, and that the shard runs with the code in place of that name.</summary>
    public static RespCommand WithCode(string name, CommandSpec spec, ICodeSource source) => new(name, spec.Arity)
    {
        Spec = spec,
        Traits = CommandTraits.Barrier,
        CodeSource = source,
        Router = FetchAndForward,
        Translator = (session, request) => RespRequest.Build(command => source.WriteArguments(session, request.Arguments, command.Add(spec.Name))),
    };

    /// <summary>Returns the script of an EVALSHA.</summary>
    /// <exception cref="CommandException">The script is not loaded.</exception>
    public static byte[] Find(RespSession session, CommandArguments arguments) =>
        session.Server.Scripts.Find(CommandException.Quote(arguments[1])) ?? throw ScriptFetches.NotLoaded();

    /// <summary>Serves a <see cref="TextRequest"/>.</summary>
    /// <exception cref="CommandException">The script is not loaded.</exception>
    public static void ServeText(RespServer server, CommandArguments arguments, RespWriter reply) =>
        reply.Bulk(server.Scripts.Find(CommandException.Quote(arguments[1])) ?? throw ScriptFetches.NotLoaded());

    /// <summary>Loads the script of an EVAL, which clients then call by its hash.</summary>
    public static RespRequest Remember(RespSession session, RespRequest request)
    {
        session.Server.Scripts.Remember(request.Arguments[1]);
        return request;
    }

    /// <summary>Sends an EVALSHA without the script's text.</summary>
    private static void ForwardByHash(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        RespServer server = session.Server;
        bool isLong = server.Scripts.Find(CommandException.Quote(arguments[1])) is { Length: >= MinHashedBytes };
        if (!isLong)
        {
            FetchAndForward(session, command, arguments, encoded);
            return;
        }

        PooledBuffer buffer = PooledBuffer.Rent(encoded.Length + 64);
        try
        {
            CommandWriter writer = new(buffer);
            writer.Add(command.Spec!.CanWrite ? ScriptCommands.ByHash : ScriptCommands.ByHashReadOnly);
            ScriptFetches.WriteReference(writer, arguments[1], server.Cluster.Topology.Local.Silo);
            writer.AddFrom(arguments, 2);
            ShardCommands.Forward(session, command, CommandArguments.Parse(buffer.Span, new(arguments.Count)), buffer.Span);
        }
        finally
        {
            buffer.Release();
        }
    }

    /// <summary>Sends a command that names a script or function. Later commands wait if its code must be fetched first.</summary>
    private static void FetchAndForward(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        if (command.CodeSource!.IsReady(session, arguments))
        {
            Forward(session, command, arguments);
            return;
        }

        session.Defer(command, new RespRequest(encoded), FetchAndCallAsync(command), Scheduling.Exclusive);

        static AsyncRespHandler FetchAndCallAsync(RespCommand command) => async (session, request, reply) =>
        {
            await command.CodeSource!.FetchAsync(session, request).ConfigureAwait(false);
            reply.Raw(await ShardCommands.CallAsync(session, command, command.Translator!(session, request)).ConfigureAwait(false));
        };
    }

    /// <summary>The code often has tens of kilobytes, so each call builds its command in a pooled buffer.</summary>
    private static void Forward(RespSession session, RespCommand command, CommandArguments arguments)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        try
        {
            command.CodeSource!.WriteArguments(session, arguments, new CommandWriter(buffer).Add(command.Spec!.Name));
            ShardCommands.Forward(session, command, CommandArguments.Parse(buffer.Span, new(arguments.Count + 1)), buffer.Span);
        }
        finally
        {
            buffer.Release();
        }
    }

    private static Task<byte[]> CallSharedAsync(RespSession session, bool isWrite, Action<CommandWriter> arguments) =>
        FunctionStore.CallAsync(session, SharedScripts.Key, isWrite, command => arguments(command.Add(SharedScripts.Command.Name)));

    /// <summary>Returns the script whose hash is an argument, from this port or from the cluster, or null.</summary>
    private static async Task<byte[]?> FindAsync(RespSession session, RespRequest request, int index)
    {
        (LoadedScripts scripts, string sha) = (session.Server.Scripts, CommandException.Quote(request.Arguments[index]).ToLowerInvariant());
        if (scripts.Find(sha) is null && sha.Length == ScriptFetches.ShaLength
            && await CallSharedAsync(session, isWrite: false, get => get.Add("GET").Add(sha)).ConfigureAwait(false) is [(byte)RespType.Bulk, ..] reply)
        {
            scripts.Load(FunctionStore.TextOf(reply));
        }

        return scripts.Find(sha);
    }

    private static async Task ExistAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        reply.Array(request.Arguments.Count - 2);
        for (int i = 2; i < request.Arguments.Count; i++)
            reply.Integer(await FindAsync(session, request, i).ConfigureAwait(false) is not null);
    }

    private static async Task ShowAsync(RespSession session, RespRequest request, RespWriter reply) =>
        reply.Bulk(await FindAsync(session, request, 2).ConfigureAwait(false) ?? throw new CommandException("NOSCRIPT No matching script."));

    private static async Task FlushAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CommandArguments arguments = request.Arguments;
        if (arguments.Count > 3 || (arguments.Count == 3 && !arguments.Is(2, "SYNC"u8) && !arguments.Is(2, "ASYNC"u8)))
            throw new CommandException("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        session.Audit("SCRIPT FLUSH");
        byte[] flushed = await CallSharedAsync(session, isWrite: true, static flush => flush.Add("FLUSH")).ConfigureAwait(false);
        await PeerRequests.AskAllAsync(session.Server, static flush => flush.Add(FlushRequest)).ConfigureAwait(false);
        RespErrors.ThrowIfError(flushed);
        reply.Ok();
    }

    private sealed class SharedSource : ICodeSource
    {
        public bool IsReady(RespSession session, CommandArguments arguments) => session.Server.Scripts.Find(CommandException.Quote(arguments[1])) is not null;

        public Task FetchAsync(RespSession session, RespRequest request) => FindAsync(session, request, 1);

        public void WriteArguments(RespSession session, CommandArguments arguments, CommandWriter command) =>
            command.Add(Find(session, arguments)).AddFrom(arguments, 2);
    }
}
