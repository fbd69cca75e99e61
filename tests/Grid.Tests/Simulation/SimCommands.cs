using System.Globalization;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Tests.Simulation.Port;

namespace Grid.Tests.Simulation;

/// <summary>The commands of simulated silos: the standard ones, scripts, and three procedures.</summary>
internal static class SimCommands
{
    public const string Bank = "bank";
    public const string Queues = "queues";

    /// <summary>The procedure that sets a key. Its argument is "keyspace key value".</summary>
    public const string Set = "set";

    /// <summary>The procedure that keeps its shard busy before it sets a key.</summary>
    public const string SetSlowly = "set slowly";

    /// <summary>The procedure that appends to strings and returns their values. Its argument is "key+suffix key+suffix ...".</summary>
    public const string Append = "append";

    private static readonly CommandTable Table = CommandTable.Standard.With(
        [new CommandSpec("GRID.CALL", 4, KeyAccess.None, Call) { CanWrite = true, Keys = (2, 2, 1) }, .. SimScripts.Engine.Commands]);

    public static CommandHost Host { get; } = new() { Commands = static () => Table };

    /// <summary>
    /// Presents a reply like the result of a plain operation: a null or a batch's failed condition is a miss, and the number is the
    /// mutation's result.
    /// </summary>
    public static WireResult Interpret(WireOperation operation, WireResult result) => result.Status != OperationStatus.Ok ? result : result.Value! switch
    {
        "_\r\n" => result with { Status = OperationStatus.NotFound },
        "$-1\r\n" or "*-1\r\n" or [':' or '-', ..] when operation.Keyspace == SimPort.Keyspace =>
            result with { Status = OperationStatus.NotFound },
        [':', ..] when operation.Keyspace == ListHistory.Keyspace => result with { Status = OperationStatus.NotFound },
        [':', .. var digits] => result with { Number = long.Parse(digits, CultureInfo.InvariantCulture) },
        _ => result with { Number = -1 },
    };

    /// <summary>Runs a procedure as a silo does: on a worker, and without the lock of the shard.</summary>
    private static void Call(CommandContext context, CommandArguments arguments)
    {
        if (context.YieldIfShared())
            return;
        context.BeginUserCode();
        try
        {
            if (Ascii.Equals(arguments[1], SetSlowly))
                SimWorker.Current!.StayBusy();
        }
        finally
        {
            context.EndUserCode();
        }

        string[] parts = Encoding.UTF8.GetString(arguments[3]).Split(' ');
        if (Ascii.Equals(arguments[1], Append))
        {
            context.Reply.Bulk(Encoding.UTF8.GetBytes(string.Join(' ', parts.Select(part => AppendTo(context, part.Split('+'))))));
            return;
        }

        context.Transaction.Open(parts[0], Encoding.UTF8.GetBytes(parts[1])).SetString(Encoding.UTF8.GetBytes(parts[2]));
        context.Reply.Bulk("done"u8);
    }

    private static string AppendTo(CommandContext context, string[] keyAndSuffix)
    {
        Entry entry = context.Transaction.Open(ListHistory.Keyspace, Encoding.UTF8.GetBytes(keyAndSuffix[0]));
        string text = (entry.TryGetString(out ReadOnlySpan<byte> value) ? Encoding.UTF8.GetString(value) : "") + keyAndSuffix[1];
        if (keyAndSuffix[1] != "")
            entry.SetString(Encoding.UTF8.GetBytes(text));
        return text;
    }
}
