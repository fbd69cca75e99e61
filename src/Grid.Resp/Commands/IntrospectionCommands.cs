using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>COMMAND and its subcommands.</summary>
internal static class IntrospectionCommands
{
    public static RespCommand[] All =>
    [
        new("COMMAND", -1) { Handler = static (session, _, reply) => Describe([.. session.Server.Commands.All], reply) },
        new("COMMAND COUNT", 2) { Handler = static (session, _, reply) => reply.Integer(session.Server.Commands.All.Count()) },
        new("COMMAND LIST", -2) { Handler = List },
        new("COMMAND INFO", -2) { Handler = Info },
        new("COMMAND GETKEYS", -3) { Handler = GetKeys },
    ];

    private static void List(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        IEnumerable<string> names = session.Server.Commands.Indexed.Select(static command => command.FullName);
        if (arguments.Count > 2)
        {
            if (arguments.Count != 5 || !arguments.Is(2, "FILTERBY"u8))
                throw CommandException.Syntax();
            byte[] pattern = Encoding.UTF8.GetBytes(CommandException.Quote(arguments[4]).ToLowerInvariant());
            names = arguments.Is(3, "ACLCAT"u8) ? CommandCategories.NamesIn(session.Server.Commands, arguments[4])
                : arguments.Choice(3, "PATTERN"u8, "MODULE"u8) ? names.Where(name => Glob.IsMatch(pattern, Encoding.ASCII.GetBytes(name))) : [];
        }

        reply.Strings([.. names]);
    }

    private static void Info(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        List<RespCommand?> commands = arguments.Count == 2 ? [.. session.Server.Commands.All] : [];
        for (int i = 2; i < arguments.Count; i++)
            commands.Add(session.Server.Commands.Find(arguments[i]));
        Describe(commands, reply);
    }

    private static void GetKeys(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        arguments = arguments.From(2);
        RespCommand command = session.Server.Commands.Find(arguments[0]) is null
            ? throw new CommandException("ERR Invalid command specified")
            : session.Server.Commands.Identify(arguments);
        if (!command.Accepts(arguments.Count))
            throw new CommandException("ERR Invalid number of arguments specified for command");
        ReadOnlySpan<int> keys = command.Spec is null ? [] : ShardCommands.FindKeys(command.Spec, arguments);
        if (keys.IsEmpty && (command.Spec is null || CommandCategories.Of(command) != CommandCategories.Scripting))
            throw new CommandException("ERR The command has no key arguments");
        reply.Array(keys.Length);
        foreach (int index in keys)
            reply.Bulk(arguments[index]);
    }

    private static void Describe(IReadOnlyList<RespCommand?> commands, RespWriter reply)
    {
        reply.Array(commands.Count);
        foreach (RespCommand? command in commands)
        {
            if (command is null)
                reply.Null();
            else
                Describe(command, reply);
        }
    }

    private static void Describe(RespCommand command, RespWriter reply)
    {
        (int first, int last, int step) = command.Spec is { KeyFinder: null, Keys: { First: > 0 } keys } ? keys : default;
        string? category = CommandCategories.Of(command);
        string[] flags = command.Spec is not { } spec
            ? category == CommandCategories.PubSub ? [category] : []
            : [spec.CanWrite ? "write" : "readonly", .. spec.KeyFinder is null ? [] : (string[])["movablekeys"]];
        reply.Array(10);
        reply.Bulk(command.FullName);
        reply.Integer(command.Arity);
        reply.Set(flags.Length);
        foreach (string flag in flags)
            reply.Status(Encoding.ASCII.GetBytes(flag));
        reply.Integer(first);
        reply.Integer(last);
        reply.Integer(step);
        reply.Set(category is null ? 0 : 1);
        if (category is not null)
            reply.Status(Encoding.ASCII.GetBytes($"@{category}"));

        // There are no tips or key specifications.
        reply.Set(0);
        reply.Set(0);
        Describe(command.Subcommands, reply);
    }
}
