using Grid.Commands.Streams;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Storage;

namespace Grid.Commands.Batches;

/// <summary>
/// <c>GRID.TURN key source owner asker other callers</c> replies with a <see cref="Turn"/>. The source is <c>list</c>, <c>zset</c> or
/// <c>group NAME</c>, and the other arguments are a <see cref="LineReport"/>. It changes no data.
/// </summary>
internal static class TurnCommand
{
    public static CommandSpec Spec => new("GRID.TURN", 7, KeyAccess.Read | KeyAccess.Write, Run) { CanWrite = false };

    private static ReadOnlySpan<byte> GroupPrefix => "group "u8;

    private static void Run(CommandContext context, CommandArguments arguments)
    {
        Transaction transaction = context.Transaction;
        Entry entry = transaction.OpenLocal(context.Keyspace, arguments[1]);
        LineReport report = new(
            arguments.Integer(3), arguments.NonNegative(4), arguments.NonNegative(5), Math.Min(arguments.NonNegative(6), int.MaxValue));
        long? elements = Count(entry, arguments[2]);
        (string, ulong) line = (context.Keyspace, entry.Hash ^ (KeyHash.Compute(arguments[2]) * 31));
        Turn turn = transaction.Lines.Ask(line, report, elements ?? 0, entry.Version, transaction.ClockMs);
        context.Reply.Integer((int)(elements is null ? Turn.Now : turn));
    }

    /// <returns>The number of elements to take, or null if an attempt would fail, which every caller must find out.</returns>
    private static long? Count(Entry entry, ReadOnlySpan<byte> source)
    {
        if (source.StartsWith(GroupPrefix))
        {
            return entry.Type == EntryType.Stream && ConsumerGroup.Find(StreamView.Find(entry), source[GroupPrefix.Length..]) is { } group
                ? group.Stream.EntriesAfter(group.State.LastId).Count
                : null;
        }

        (EntryType type, int itemsPerElement) = source.SequenceEqual("zset"u8) ? (EntryType.SortedSet, 2) : (EntryType.List, 1);
        return !entry.Exists ? 0 : entry.Type == type ? entry.Find(type)!.Count / itemsPerElement : null;
    }
}
