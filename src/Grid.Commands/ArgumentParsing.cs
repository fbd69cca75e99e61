using System.Text;
using System.Text.Unicode;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>Parses the arguments that many commands share.</summary>
internal static class ArgumentParsing
{
    /// <exception cref="CommandException">The argument is not a 64-bit integer.</exception>
    public static long Integer(this CommandArguments arguments, int index) =>
        NumberText.TryParse(arguments[index], out long number) ? number : throw CommandException.NotAnInteger();

    /// <exception cref="CommandException">The argument is not an integer of at least <paramref name="min"/>.</exception>
    public static long Integer(this CommandArguments arguments, int index, long min, string error) =>
        NumberText.TryParse(arguments[index], out long number) && number >= min ? number : throw new CommandException(error);

    /// <exception cref="CommandException">The argument is not an integer or is negative.</exception>
    public static long NonNegative(this CommandArguments arguments, int index) =>
        arguments.Integer(index, min: 0, "ERR value is out of range, must be positive");

    /// <exception cref="CommandException">The argument is not an integer whose negation is one too.</exception>
    public static long Negatable(this CommandArguments arguments, int index) => arguments.Integer(index) is not long.MinValue and var number
        ? number
        : throw new CommandException($"ERR value is out of range, value must between {-long.MaxValue} and {long.MaxValue}");

    /// <summary>Returns true for one keyword and false for the other.</summary>
    /// <exception cref="CommandException">The argument is neither.</exception>
    public static bool Choice(this CommandArguments arguments, int index, ReadOnlySpan<byte> ifTrue, ReadOnlySpan<byte> ifFalse) =>
        arguments.Is(index, ifTrue) || (arguments.Is(index, ifFalse) ? false : throw CommandException.Syntax());

    /// <summary>Returns whether an argument is a keyword that is followed by at least <paramref name="values"/> arguments.</summary>
    public static bool IsOption(this CommandArguments arguments, int index, ReadOnlySpan<byte> keyword, int values = 1) =>
        index + values < arguments.Count && arguments.Is(index, keyword);

    /// <summary>Parses the timeout of a blocking command, in seconds, and returns it in milliseconds. 0 means no timeout.</summary>
    /// <exception cref="CommandException">The timeout is invalid.</exception>
    public static long TimeoutMs(this CommandArguments arguments, int index, long nowMs)
    {
        if (!NumberText.TryParse(arguments[index], out double seconds))
            throw new CommandException("ERR timeout is not a float or out of range");
        double milliseconds = Math.Ceiling(seconds * 1000);
        if (milliseconds < 0)
            throw new CommandException("ERR timeout is negative");
        return milliseconds < long.MaxValue - nowMs ? (long)milliseconds : throw new CommandException("ERR timeout is out of range");
    }

    /// <summary>Returns a keyspace's name, without allocating if it equals <paramref name="likely"/>.</summary>
    /// <exception cref="CommandException">The argument is not UTF-8.</exception>
    public static string Keyspace(this CommandArguments arguments, int index, string likely)
    {
        ReadOnlySpan<byte> name = arguments[index];
        if (Ascii.Equals(name, likely))
            return likely;
        return Utf8.IsValid(name) ? Encoding.UTF8.GetString(name) : throw new CommandException("ERR invalid keyspace name");
    }

    /// <summary>Returns the finder for a command whose keys follow their number.</summary>
    /// <param name="countIndex">The index of the number of keys.</param>
    /// <param name="hasDestination">Whether the first argument is a key too.</param>
    /// <param name="step">The distance between keys.</param>
    public static KeyFinder CountedKeys(int countIndex, bool hasDestination = false, int step = 1) => (arguments, indexes) =>
    {
        if (hasDestination && arguments.Count > 1)
            indexes.Add(1);
        if (countIndex >= arguments.Count || !NumberText.TryParse(arguments[countIndex], out long count))
            return;
        for (int index = countIndex + 1; count > 0 && index < arguments.Count; index += step, count--)
            indexes.Add(index);
    };

    /// <exception cref="CommandException">The argument is not a number.</exception>
    public static double Float(this CommandArguments arguments, int index) =>
        NumberText.TryParse(arguments[index], out double number) ? number : throw CommandException.NotAFloat();

    /// <summary>Converts inclusive indexes, which count from the end if they are negative, to the ranks that exist.</summary>
    public static (long First, long Count) ToRanks(long start, long stop, long length)
    {
        start = start < 0 ? Math.Max(length + start, 0) : start;
        stop = stop < 0 ? length + stop : Math.Min(stop, length - 1);
        return start > stop ? (0, 0) : (start, stop - start + 1);
    }
}
