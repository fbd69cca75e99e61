using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>Scripts by hash. The port sends the text with every call, so a script still runs after its shard has failed over.</summary>
internal static class ScriptLoading
{
    /// <summary>Returns the subcommands of SCRIPT.</summary>
    /// <param name="checkSyntax">Throws <see cref="CommandException"/> for an invalid script.</param>
    public static RespCommand[] Subcommands(Action<ReadOnlySpan<byte>> checkSyntax) =>
    [
        new("SCRIPT LOAD", 3)
        {
            Handler = (session, arguments, reply) =>
            {
                checkSyntax(arguments[2]);
                reply.Bulk(session.Server.Scripts.Load(arguments[2]));
            },
        },
        new("SCRIPT EXISTS", -3) { Handler = Exist },
        new("SCRIPT FLUSH", -2) { Handler = Flush, Permissions = GridPermissions.Administer },
    ];

    /// <summary>Returns the variant of EVAL or EVAL_RO that takes a hash.</summary>
    public static RespCommand ByHash(string name, CommandSpec evaluate) => new(name, evaluate.Arity)
    {
        Spec = evaluate,
        Traits = CommandTraits.Barrier,
        Translator = (session, request) => RespRequest.Build(command =>
        {
            command.Add(evaluate.Name).Add(Find(session, request));
            for (int i = 2; i < request.Arguments.Count; i++)
                command.Add(request.Arguments[i]);
        }),
    };

    /// <summary>Returns the script of an EVALSHA.</summary>
    /// <exception cref="CommandException">The script is not loaded.</exception>
    public static byte[] Find(RespSession session, RespRequest request) =>
        session.Server.Scripts.Find(CommandException.Quote(request.Arguments[1]))
            ?? throw new CommandException("NOSCRIPT No matching script. Please use EVAL.");

    /// <summary>Loads the script of an EVAL, which clients then call by its hash.</summary>
    public static RespRequest Remember(RespSession session, RespRequest request)
    {
        session.Server.Scripts.Remember(request.Arguments[1]);
        return request;
    }

    private static void Exist(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        reply.Array(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++)
            reply.Integer(session.Server.Scripts.Find(CommandException.Quote(arguments[i])) is not null);
    }

    private static void Flush(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count > 3 || (arguments.Count == 3 && !arguments.Is(2, "SYNC"u8) && !arguments.Is(2, "ASYNC"u8)))
            throw new CommandException("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        session.Server.Scripts.Clear();
        reply.Ok();
    }
}
