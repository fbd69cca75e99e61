using System.Globalization;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Tests.Simulation;

/// <summary>The commands that simulated clients send: transfers between accounts that start at zero, and changes to queues.</summary>
internal static class SimCommands
{
    public const string Bank = "bank";
    public const string Queues = "queues";

    private const int Accounts = 4;

    private static readonly CommandTable Table = CommandTable.Standard.With(
    [
        new CommandSpec("TRANSFER", 3, KeyAccess.Write, Transfer),
        new CommandSpec("AUDIT", 2, KeyAccess.Read, Audit),
    ]);

    public static CommandHost Host { get; } = new() { Commands = static () => Table };

    /// <summary>Draws a command. Its value holds the arguments, separated by spaces.</summary>
    /// <param name="random">The source of randomness.</param>
    /// <param name="element">A unique element to push.</param>
    public static SimOperation Invent(SimRandom random, string element)
    {
        // One queue is mostly empty, and the other grows into a tree.
        int from = random.Below(Accounts), to = (from + random.Between(1, Accounts - 1)) % Accounts;
        return random.Below(13) switch
        {
            < 2 => Command(OperationKind.WriteCommand, Bank, "TRANSFER", $"a{from}", $"a{to}"),
            < 3 => Command(OperationKind.ReadCommand, Bank, "AUDIT", $"a{from}"),
            < 4 => Command(OperationKind.WriteCommand, Queues, "RPUSH", "short", element),
            < 7 => Command(OperationKind.WriteCommand, Queues, "LPOP", "short"),
            < 9 => Command(OperationKind.WriteCommand, Queues, "RPUSH", "long", element),
            < 10 => Command(OperationKind.WriteCommand, Queues, "LPOP", "long"),
            < 12 => Command(OperationKind.WriteCommand, Queues, "LMOVE", "long", "short", "LEFT", "RIGHT"),
            _ when random.Chance(0.05) => new SimOperation(OperationKind.Clear, Queues, "", "", default, default, 0, 0),
            _ => Command(OperationKind.WriteCommand, Queues, "LMOVE", "short", "long", "LEFT", "RIGHT"),
        };
    }

    public static byte[] Encode(SimOperation command)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        foreach (string argument in command.Value.Split(' '))
            new CommandWriter(buffer).Add(argument);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    /// <summary>Presents a reply like the result of a plain operation: a null is a miss, and the number is the mutation's result.</summary>
    public static SimResult Interpret(SimResult result) => result.Status != OperationStatus.Ok ? result : result.Value! switch
    {
        "_\r\n" => result with { Status = OperationStatus.NotFound },
        "+OK\r\n" => result with { Number = -2 },
        [':', .. var digits] => result with { Number = long.Parse(digits, CultureInfo.InvariantCulture) },
        _ => result with { Number = -1 },
    };

    private static SimOperation Command(OperationKind kind, string keyspace, params string[] arguments) =>
        new(kind, keyspace, arguments[1], string.Join(' ', arguments), default, default, 0, 0);

    private static void Transfer(CommandContext context, CommandArguments arguments)
    {
        foreach ((int index, int amount) in (ReadOnlySpan<(int, int)>)[(1, -10), (2, 10)])
        {
            Entry account = context.Open(arguments[index]);
            account.SetString(NumberText.Format(BalanceOf(account) + amount, new byte[NumberText.MaxLength]));
        }

        context.Reply.Ok();
    }

    private static void Audit(CommandContext context, CommandArguments arguments) =>
        context.Reply.Integer(Enumerable.Range(0, Accounts).Sum(account => BalanceOf(context.Open(Encoding.UTF8.GetBytes($"a{account}")))));

    private static long BalanceOf(Entry account) =>
        account.TryGetString(out ReadOnlySpan<byte> text) ? long.Parse(text, CultureInfo.InvariantCulture) : 0;
}
