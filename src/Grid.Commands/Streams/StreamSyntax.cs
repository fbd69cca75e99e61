using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>The arguments, replies and errors that stream commands share.</summary>
internal static class StreamSyntax
{
    /// <summary>Parses an ID whose sequence number defaults to 0.</summary>
    public static StreamId Id(this CommandArguments arguments, int index) => ParseId(arguments[index], defaultSequence: 0);

    /// <summary>Parses an ID, <c>-</c> or <c>+</c>.</summary>
    public static StreamId Bound(this CommandArguments arguments, int index, ulong defaultSequence = 0) => arguments[index] switch
    {
        [(byte)'-'] => StreamId.Min,
        [(byte)'+'] => StreamId.Max,
        var text => ParseId(text, defaultSequence),
    };

    /// <summary>Parses the lower end of an interval, which is exclusive after <c>(</c>, and returns the first included ID.</summary>
    public static StreamId Start(this CommandArguments arguments, int index)
    {
        if (arguments[index] is not [(byte)'(', _, ..])
            return arguments.Bound(index);
        StreamId id = ParseId(arguments[index][1..], defaultSequence: 0);
        return id == StreamId.Max ? throw new CommandException("ERR invalid start ID for the interval") : id.Next;
    }

    /// <summary>Parses the upper end of an interval, which is exclusive after <c>(</c>, and returns the last included ID.</summary>
    public static StreamId End(this CommandArguments arguments, int index)
    {
        if (arguments[index] is not [(byte)'(', _, ..])
            return arguments.Bound(index, ulong.MaxValue);
        StreamId id = ParseId(arguments[index][1..], ulong.MaxValue);
        return id == StreamId.Min ? throw new CommandException("ERR invalid end ID for the interval") : new StreamId(id.Value - 1);
    }

    public static StreamId ParseId(ReadOnlySpan<byte> text, ulong defaultSequence) => StreamId.TryParse(text, defaultSequence, out StreamId id)
        ? id
        : throw new CommandException("ERR Invalid stream ID specified as stream command argument");

    /// <summary>Parses an integer whose error has its own text.</summary>
    public static long IntegerOr(this CommandArguments arguments, int index, string error) =>
        NumberText.TryParse(arguments[index], out long number) ? number : throw new CommandException(error);

    /// <summary>Returns whether the subcommand has a name, and if so, checks its arity, which is as in <see cref="CommandSpec"/>.</summary>
    public static bool IsSubcommand(this CommandArguments arguments, ReadOnlySpan<byte> name, int arity)
    {
        if (!arguments.Is(1, name))
            return false;
        if (arity < 0 ? arguments.Count < -arity : arguments.Count != arity)
            throw CommandException.WrongArity($"{Encoding.ASCII.GetString(arguments[0])}|{Encoding.ASCII.GetString(name)}");
        return true;
    }

    public static CommandException NoKeyOrGroup(ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, string suffix = "") =>
        new($"NOGROUP No such key '{CommandException.Quote(key)}' or consumer group '{CommandException.Quote(group)}'{suffix}");

    public static CommandException NoGroup(ReadOnlySpan<byte> key, ReadOnlySpan<byte> group) =>
        new($"NOGROUP No such consumer group '{CommandException.Quote(group)}' for key name '{CommandException.Quote(key)}'");

    public static void Id(this RespWriter reply, StreamId id) => reply.Bulk(id.Format(stackalloc byte[StreamId.MaxTextLength]));

    public static void Help(this RespWriter reply, params ReadOnlySpan<string> lines)
    {
        reply.Array(lines.Length);
        foreach (string line in lines)
            reply.Status(Encoding.ASCII.GetBytes(line));
    }
}
