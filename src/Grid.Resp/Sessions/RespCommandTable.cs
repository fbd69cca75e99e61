using System.Collections.Frozen;
using System.Text;
using Grid.Commands.Streams;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Resp.Sessions;

/// <summary>The commands of the RESP port by name. Immutable.</summary>
internal sealed class RespCommandTable
{
    private const int MaxQuotedLength = 128;

    private readonly CommandNames<RespCommand> _names;
    private readonly FrozenDictionary<string, RespCommand> _indexed;

    /// <summary>Creates a table, and for each group of subcommands HELP and, if it has none, a parent command.</summary>
    public RespCommandTable(IEnumerable<RespCommand> commands)
    {
        IEnumerable<RespCommand> parents = commands
            .GroupBy(static command => command.Name.Split(' ')[0])
            .Select(static group => (group.SingleOrDefault(command => command.Name == group.Key) ?? new RespCommand(group.Key, -2)) with
            {
                Subcommands = WithHelp(group.Key, [.. group.Where(command => command.Name != group.Key)]),
            });
        _names = new(parents, static command => command.Name);
        Indexed = [.. All.SelectMany(static command => command.Subcommands.Prepend(command))];
        foreach ((int index, RespCommand command) in Indexed.Index())
            command.Index = index;
        _indexed = Indexed.ToFrozenDictionary(static command => command.Name, StringComparer.Ordinal);
    }

    /// <summary>The commands in alphabetical order, each followed by its subcommands.</summary>
    public IReadOnlyList<RespCommand> Indexed { get; }

    /// <summary>The commands in alphabetical order, without subcommands.</summary>
    public IEnumerable<RespCommand> All => _names.All.OrderBy(static command => command.Name, StringComparer.Ordinal);

    /// <summary>Returns the command or subcommand with a <see cref="RespCommand.Name"/>, or null.</summary>
    public RespCommand? FindIndexed(string name) => _indexed.GetValueOrDefault(name);

    /// <summary>Returns the command with a name in any case, or null.</summary>
    public RespCommand? Find(ReadOnlySpan<byte> name) => _names.Find(name);

    /// <summary>Returns the command or subcommand that the arguments name.</summary>
    /// <exception cref="CommandException">There is none, or it does not accept this many arguments.</exception>
    public RespCommand Resolve(CommandArguments arguments) => CheckArity(Identify(arguments), arguments);

    /// <summary>Like <see cref="Resolve"/>, for any number of arguments.</summary>
    /// <exception cref="CommandException">There is no such command, or a port with the given role doesn't have it.</exception>
    public RespCommand Identify(CommandArguments arguments, PortRole? role = null)
    {
        if (Find(arguments[0]) is not { } command || role?.Offers(command) == false)
            throw Unknown(arguments);
        return command.Subcommands.Count > 0 && arguments.Count > 1 ? FindSubcommand(command, arguments[1]) : command;
    }

    /// <exception cref="CommandException">The command does not accept this many arguments.</exception>
    public static RespCommand CheckArity(RespCommand command, CommandArguments arguments) =>
        command.Accepts(arguments.Count) ? command : throw CommandException.WrongArity(command.FullName);

    private static RespCommand[] WithHelp(string parent, RespCommand[] subcommands)
    {
        string[] lines = [$"{parent} <subcommand> [<arg> ...]. Subcommands are:", .. subcommands.Select(one => one.Name[(parent.Length + 1)..]), "HELP"];
        return subcommands.Length == 0 ? [] : [.. subcommands, new($"{parent} HELP", 2) { Handler = (_, _, reply) => reply.Help(lines) }];
    }

    private static RespCommand FindSubcommand(RespCommand parent, ReadOnlySpan<byte> name)
    {
        foreach (RespCommand subcommand in parent.Subcommands)
        {
            if (Ascii.EqualsIgnoreCase(name, subcommand.Name.AsSpan(parent.Name.Length + 1)))
                return subcommand;
        }

        throw CommandException.UnknownSubcommand(name, parent.Name);
    }

    private static CommandException Unknown(CommandArguments arguments)
    {
        string quoted = "";
        for (int i = 1; i < arguments.Count && quoted.Length < MaxQuotedLength; i++)
            quoted += $"'{CommandException.Quote(arguments[i])}' ";
        return new CommandException($"ERR unknown command '{CommandException.Quote(arguments[0])}', with args beginning with: {quoted}");
    }
}
