using System.CommandLine;
using System.Globalization;
using Grid.Server;

namespace Grid.Harness.Bench.Running;

/// <summary>Declares and parses the options of benchmarks. The help lists options in the order of their declaration.</summary>
internal static class BenchOptions
{
    public static Option<T> AddOption<T>(this Command command, string name, string description)
    {
        Option<T> option = new(name) { Description = description };
        command.Add(option);
        return option;
    }

    public static Option<T> AddOption<T>(this Command command, string name, T defaultValue, string description)
    {
        Option<T> option = command.AddOption<T>(name, description);
        option.DefaultValueFactory = _ => defaultValue;
        return option;
    }

    public static Option<T> WithAlias<T>(this Option<T> option, string alias)
    {
        option.Aliases.Add(alias);
        return option;
    }

    /// <summary>Sets the placeholder that the help shows for the value.</summary>
    public static Option<T> WithHelpName<T>(this Option<T> option, string name)
    {
        option.HelpName = name;
        return option;
    }

    /// <summary>Parses a comma-separated list of numbers in an inclusive range.</summary>
    /// <exception cref="CommandException">The list is invalid.</exception>
    public static int[] ParseNumbers(string option, string list, int min, int max)
    {
        return [.. list.Split(',', StringSplitOptions.TrimEntries).Select(Parse)];

        int Parse(string text) =>
            int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number >= min && number <= max
                ? number
                : throw new CommandException(
                    ExitCode.Usage, $"{option} '{text}' is invalid; expected a comma-separated list of numbers from {min} to {max}.");
    }

    /// <summary>Returns the items that a list of names selects.</summary>
    /// <param name="option">The option's name, for the error message.</param>
    /// <param name="names">Comma-separated names, or null for all items.</param>
    /// <param name="all">The available items. Their order is preserved.</param>
    /// <param name="nameOf">Returns an item's name.</param>
    /// <exception cref="CommandException">A name is unknown, or the list is empty.</exception>
    public static IReadOnlyList<T> Choose<T>(string option, string? names, IReadOnlyList<T> all, Func<T, string> nameOf)
    {
        if (names is null)
            return all;
        string[] wanted = names.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        string[] known = [.. all.Select(nameOf)];
        if (wanted.Length == 0 || wanted.Except(known).Any())
            throw new CommandException(ExitCode.Usage,
                $"{option} '{string.Join(',', wanted.Except(known))}' is invalid; expected a comma-separated list of {string.Join(", ", known)}.");
        return [.. all.Where(one => wanted.Contains(nameOf(one)))];
    }
}
