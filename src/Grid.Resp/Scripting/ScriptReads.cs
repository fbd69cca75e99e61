using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;

namespace Grid.Resp.Scripting;

/// <summary>The shard's side of tracking a script's keys, which need not be declared and can be in any database.</summary>
/// <remarks>
/// <c>GRID.READS command</c> replies with the command's reply, and with the keyspace and the key of each entry that it has opened. That
/// array is null if there are too many, or if the command has listed keys: the result then depends on missing keys too, and the caller may
/// lack the permission to see the names.
/// </remarks>
internal static class ScriptReads
{
    private const int MaxBytes = 256 << 10;
    private const int OverheadBytes = 16;

    public static CommandSpec Command { get; } =
        new("GRID.READS", 2, KeyAccess.None, Run) { CanWrite = true, Keys = (0, 0, 1) };

    private static void Run(CommandContext context, CommandArguments arguments)
    {
        RespWriter reply = context.Reply;
        reply.Array(2);
        context.Call(context.Keyspace, arguments[1], reply);
        List<Entry> entries = [.. context.Transaction.AllEntries.Where(static entry => entry.Keyspace != StagingKeyspace.Name)];
        bool hasListed = context.Transaction.OwnPages is not null;
        if (hasListed || entries.Sum(static entry => (long)entry.Keyspace.Length + entry.Key.Length + OverheadBytes) > MaxBytes)
        {
            reply.Null();
            return;
        }

        reply.Array(2 * entries.Count);
        foreach (Entry entry in entries)
        {
            reply.Bulk(entry.Keyspace);
            reply.Bulk(entry.Key);
        }
    }
}
