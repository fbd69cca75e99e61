using System.Globalization;
using System.Text;
using Grid.Client.Commands;
using Grid.Formats.Commands;
using Grid.Formats.Queries;

namespace Grid.Client.Transactions;

/// <summary>A write that a trial runs before its own command.</summary>
/// <param name="Position">The position among the transaction's writes.</param>
/// <param name="StandIn">A command that replaces that write and earlier ones, or null for the write itself.</param>
internal readonly record struct ReplayStep(int Position, byte[]? StandIn = null);

/// <summary>
/// The latest consecutive writes of one <see cref="CommandFamily"/> to an entry, summarized for the next trial of that family.
/// </summary>
/// <remarks>Without it, each trial would repeat all of them. Not thread-safe.</remarks>
/// <param name="family">The family.</param>
/// <param name="start">The position of the first write.</param>
internal sealed class WriteRun(CommandFamily family, int start)
{
    private readonly Dictionary<byte[], List<ReplayStep>> _byMember = new(ByteOrder.Instance);
    private int _count;
    private int _last;

    /// <summary>The length of the list after the pushes, or null if no trial has reported it.</summary>
    private long? _length;

    public CommandFamily Family => family;

    public int Start => start;

    public void Add(int position, CommandShape shape)
    {
        _count++;
        _last = position;
        _length += shape.Pushed;
        foreach (byte[] member in shape.Members)
        {
            if (shape.Overwrites || !_byMember.TryGetValue(member, out List<ReplayStep>? steps))
                _byMember[member] = steps = [];
            steps.Add(new ReplayStep(position));
        }
    }

    /// <summary>Uses the reply to a write of this run, after which the writes before it can be unnecessary.</summary>
    public void Learn(int position, RecordedCommand write, ReadOnlySpan<byte> reply)
    {
        RespValue result = new RespReader(reply).Read();
        if (family == CommandFamily.Push && position == _last && result.Type == RespType.Integer)
            _length = result.Number;
        if (result.Type == RespType.Error || StandInFor(write, result) is not { } standIn)
            return;
        List<ReplayStep> steps = _byMember[CommandShape.Of(write).Members[0]];
        if (steps.FindIndex(step => step.Position == position) is not (>= 0 and var index))
            return;
        steps.RemoveRange(0, index);
        steps[0] = new ReplayStep(position, standIn);
    }

    /// <summary>Returns the reply to a push if the list's length is known, and otherwise null.</summary>
    public byte[]? Predict(CommandShape shape) => _length is { } length
        ? Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $":{length + shape.Pushed}\r\n"))
        : null;

    /// <summary>
    /// Returns the steps that have the same effect on a command of the family as the whole run, or null if there are no fewer.
    /// </summary>
    public IEnumerable<ReplayStep>? StepsFor(CommandShape shape, byte[] key) => family switch
    {
        CommandFamily.Push => null,
        CommandFamily.PopFirst => [RangeStep("LTRIM"u8, key, _count, -1)],
        CommandFamily.PopLast => [RangeStep("LTRIM"u8, key, 0, -1 - _count)],
        CommandFamily.PopLowest => [RangeStep("ZREMRANGEBYRANK"u8, key, 0, _count - 1)],
        CommandFamily.PopHighest => [RangeStep("ZREMRANGEBYRANK"u8, key, -_count, -1)],
        _ => shape.Members.SelectMany(member => _byMember.GetValueOrDefault(member, [])).Distinct().OrderBy(static step => step.Position),
    };

    /// <summary>Returns a command that writes the sum of an increment, or null for another write.</summary>
    /// <remarks>A serialized number has other arithmetic than its text, so <c>GRID.ADD</c> gets none.</remarks>
    private static byte[]? StandInFor(RecordedCommand write, in RespValue sum)
    {
        if (write.Encoded.AsSpan(0, write.Encoded[0] + 1).IndexOf("INCRBY"u8) < 0)
            return null;
        CommandArguments arguments = CommandArguments.Parse(write.Encoded, []);
        ReadOnlySpan<byte> text = sum.Type == RespType.Integer ? NumberText.Format(sum.Number, new byte[NumberText.MaxLength]) : sum.Text;
        using CommandBuilder standIn = arguments.Is(0, "INCRBY"u8) ? CommandBuilder.Start("SET"u8).Add(write.Key).Add(text)
            : arguments.Is(0, "ZINCRBY"u8) ? CommandBuilder.Start("ZADD"u8).Add(write.Key).Add(text).Add(arguments[3])
            : CommandBuilder.Start("HSET"u8).Add(write.Key).Add(arguments[2]).Add(text);
        return standIn.Written.ToArray();
    }

    private ReplayStep RangeStep(ReadOnlySpan<byte> name, byte[] key, long first, long last)
    {
        using CommandBuilder command = CommandBuilder.Start(name).Add(key).Add(first).Add(last);
        return new ReplayStep(_last, command.Written.ToArray());
    }
}
