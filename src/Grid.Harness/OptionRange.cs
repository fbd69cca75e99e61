using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;

namespace Grid.Harness;

/// <summary>Range validation for command-line options.</summary>
internal static class OptionRange
{
    /// <summary>Rejects values outside an inclusive range, with an error that names the option.</summary>
    public static Option<T> Limit<T>(this Option<T> option, T least, T most)
        where T : IComparable<T>
    {
        option.Validators.Add(result => Check(result, () => result.GetValue(option), least, most));
        return option;
    }

    /// <summary>Rejects values outside an inclusive range for an option that has no default.</summary>
    public static Option<T?> Limit<T>(this Option<T?> option, T least, T most)
        where T : struct, IComparable<T>
    {
        option.Validators.Add(result => Check(result, () => result.GetValue(option) ?? least, least, most));
        return option;
    }

    private static void Check<T>(OptionResult result, Func<T?> read, T least, T most)
        where T : IComparable<T>
    {
        if (result.Tokens.Count > 0 && read() is { } value && (value.CompareTo(least) < 0 || value.CompareTo(most) > 0))
            result.AddError(string.Create(CultureInfo.InvariantCulture, $"{result.Option.Name} must be between {least} and {most}."));
    }
}
