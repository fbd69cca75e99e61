using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands.Batches;

/// <summary>Runs a command on keys of several keyspaces: <c>GRID.ACROSS command</c>, where each key is a <see cref="QualifiedKey"/>.</summary>
/// <remarks>
/// The keyspace of the first key needs all of the command's permissions. Any other needs the permission to read if the command does, and the
/// rest only if the command changes a key there, so a result can be stored from keyspaces that the user may only read.
/// </remarks>
internal sealed class AcrossCommand(CommandContext context, KeyAccess access)
{
    private readonly List<Entry> _opened = [];

    public static CommandSpec Spec { get; } =
        new("GRID.ACROSS", 2, KeyAccess.None, Run) { CanWrite = true, Keys = (0, 0, 1) };

    public Entry Open(ReadOnlySpan<byte> qualified)
    {
        ReadOnlySpan<byte> key = QualifiedKey.Split(qualified, out string keyspace);
        context.Demand(keyspace, (access & KeyAccess.Read) | KeyAccess.View);
        _opened.Add(context.Transaction.Open(keyspace, key));
        return _opened[^1];
    }

    private static void Run(CommandContext context, CommandArguments arguments)
    {
        CommandArguments nested = CommandArguments.Parse(arguments[1], []);
        CommandSpec spec = context.Find(nested);
        PooledList<int> keys = [];
        spec.FindKeys(nested, keys);
        if (spec.Access == KeyAccess.None || keys.Count == 0)
            throw new CommandException($"ERR {spec.Name} cannot be used across keyspaces");
        QualifiedKey.Split(nested[keys.Min()], out string keyspace);
        AcrossCommand across = context.Across = new(context, spec.Access);
        try
        {
            context.Call(keyspace, arguments[1], context.Reply);
        }
        finally
        {
            context.Across = null;
        }

        foreach (Entry entry in across._opened.Where(static entry => entry.IsWritten))
            context.Demand(entry.Keyspace, spec.Access);
    }
}
