using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Commands.Unique;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Commands.Stores;

/// <summary>
/// Runs a delete or an increment as a command, as <see cref="SetCommand"/> does a set, so that it can wait for a backing store.
/// </summary>
/// <remarks>
/// <c>GRID.DELETE key condition version</c> replies with <c>OK</c>, and <c>GRID.INCREMENT key delta flags ttl</c> with the counter. If they
/// have no effect, they reply with the encoded <see cref="OperationResult"/>.
/// </remarks>
internal static class PlainWrites
{
    private const string DeleteName = "GRID.DELETE";
    private const string IncrementName = "GRID.INCREMENT";

    public static CommandSpec[] All =>
    [
        new(DeleteName, 4, KeyAccess.Delete, Delete) { FormatLevel = FormatLevels.Fourth },
        new(IncrementName, 5, KeyAccess.Read | KeyAccess.Write, Increment) { FormatLevel = FormatLevels.Fourth },
    ];

    /// <summary>Appends the command for a set, a delete or an increment.</summary>
    public static void Encode(in Operation write, PooledBuffer buffer)
    {
        if (write.Kind == OperationKind.Set)
            SetCommand.Encode(write, buffer);
        else if (write.Kind == OperationKind.Delete)
            Encode(buffer, DeleteName, write.Key, [(long)write.Condition, (long)write.Version]);
        else
            Encode(buffer, IncrementName, write.Key, [write.Delta, (long)write.Flags, write.TimeToLiveMs]);
    }

    /// <summary>Returns the value that an encoded set or increment gives a key if it runs directly after another one.</summary>
    /// <param name="earlier">The earlier command.</param>
    /// <param name="later">The later command, of the same kind and for the same key.</param>
    /// <param name="current">The key's value before the later command.</param>
    /// <returns>Null unless the later command certainly succeeds, and has the same options.</returns>
    public static byte[]? Predict(ReadOnlySpan<byte> earlier, ReadOnlySpan<byte> later, ReadOnlySpan<byte> current)
    {
        CommandArguments first = CommandArguments.Parse(earlier, []);
        CommandArguments next = CommandArguments.Parse(later, []);
        for (int option = 3; option < first.Count; option++)
        {
            if (!first[option].SequenceEqual(next[option]))
                return null;
        }

        if (!Ascii.Equals(next[0], IncrementName))
            return (WriteCondition)next.Integer(3) == WriteCondition.None ? next[2].ToArray() : null;
        Int128 sum = (Int128)long.Parse(current, CultureInfo.InvariantCulture) + next.Integer(2);
        return sum == (long)sum ? NumberText.Format((long)sum, stackalloc byte[NumberText.MaxLength]).ToArray() : null;
    }

    private static void Encode(PooledBuffer buffer, string name, ReadOnlySpan<byte> key, ReadOnlySpan<long> numbers)
    {
        buffer.WriteText(name);
        buffer.WriteBytes(key);
        foreach (long number in numbers)
            buffer.WriteText(number.ToString(CultureInfo.InvariantCulture));
    }

    private static void Delete(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Transaction.OpenLocal(context.Keyspace, arguments[1]);
        bool holds = (WriteCondition)arguments.Integer(2) switch
        {
            WriteCondition.IfAbsent => false,
            WriteCondition.IfVersion => entry.Version == (ulong)arguments.Integer(3),
            _ => true,
        };
        if (holds && entry.Delete())
            context.Reply.Ok();
        else
            Fail(context, entry, entry.Exists ? OperationStatus.ConditionFailed : OperationStatus.NotFound);
    }

    private static void Increment(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Transaction.OpenLocal(context.Keyspace, arguments[1]);
        long delta = arguments.Integer(2);
        bool keepsExpiry = ((OperationFlags)arguments.Integer(3)).HasFlag(OperationFlags.KeepExpiry) && entry.Exists;
        long timeToLiveMs = arguments.NonNegative(4);
        long counter = 0;
        if (entry.TryGetString(out ReadOnlySpan<byte> text) && (!Utf8Parser.TryParse(text, out counter, out int read) || read != text.Length))
        {
            Fail(context, entry, OperationStatus.NotANumber);
            return;
        }

        if (delta > 0 ? counter > long.MaxValue - delta : counter < long.MinValue - delta)
        {
            Fail(context, entry, OperationStatus.Overflow);
            return;
        }

        entry.SetString(NumberText.Format(counter + delta, stackalloc byte[NumberText.MaxLength]), keepsExpiry);
        if (timeToLiveMs != 0 && !keepsExpiry)
            entry.SetExpiry(context.NowMs + timeToLiveMs);
        context.Reply.Integer(counter + delta);
    }

    private static void Fail(CommandContext context, Entry entry, OperationStatus status) => context.Reply.Bulk(QueryParts.Encode(
        buffer => new OperationResult { Status = status, Version = entry.Version, ExpiryUnixMs = entry.ExpiresAtMs }.Write(buffer)));
}
