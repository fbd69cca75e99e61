using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using System.Diagnostics.CodeAnalysis;
using System.Text.RegularExpressions;
using Grid.Server.Configuration;
using Grid.Server.Help;

namespace Grid.Server;

/// <summary>Parses command lines and reports errors in plain words instead of .NET type names.</summary>
internal static partial class CommandLines
{
    /// <summary>The parser configuration. Response files are disabled so that <c>@bob</c> is ordinary text.</summary>
    public static ParserConfiguration Parsing { get; } = new() { ResponseFileTokenReplacer = null };

    /// <summary>Parses the arguments and writes any errors to <paramref name="errors"/>.</summary>
    public static bool TryParse(RootCommand root, string[] args, TextWriter errors, [NotNullWhen(true)] out ParseResult? parsed)
    {
        GridHelp.AddTo(root);
        try
        {
            parsed = root.Parse(args, Parsing);
        }
        catch (InvalidOperationException unreadable)
        {
            // A validator read a value that could not be converted.
            parsed = null;
            Announce([unreadable.Message], null, errors);
            return false;
        }

        string[] problems = parsed.Action is ParseErrorAction
            ? [.. parsed.Errors.Select(static error => error.Message)]
            : [.. UnrecognizedOptions(parsed.CommandResult, args)];
        if (problems.Length == 0)
            return true;
        Announce(problems, parsed.CommandResult, errors);
        parsed = null;
        return false;
    }

    /// <summary>Rewrites a System.CommandLine conversion error to describe the expected value instead of its type.</summary>
    public static string Readable(string message)
    {
        Match conversion = Conversion().Match(message);
        if (!conversion.Success)
            return message.Trim();
        string type = conversion.Groups["type"].Value;
        string[] choices = conversion.Groups["choices"].Value.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        string expected = choices.Length > 0 ? $"one of {string.Join(", ", choices)}"
            : type.Contains("UInt", StringComparison.Ordinal) ? "a non-negative integer"
            : type.Contains("Int", StringComparison.Ordinal) ? "an integer"
            : type.Contains("Double", StringComparison.Ordinal) ? "a number"
            : type.Contains("Boolean", StringComparison.Ordinal) ? "true or false"
            : "a different value";
        return $"{conversion.Groups["name"].Value}: '{conversion.Groups["value"].Value}' is invalid; expected {expected}.";
    }

    /// <summary>
    /// Describes the misspelled options, and those of other commands, that the parser has added to a list of arguments. Otherwise,
    /// <c>del KEY --keyspce NAME</c> and <c>del KEY --dry-run</c> would delete the key. Other arguments can begin with dashes.
    /// </summary>
    /// <remarks>Only the <see cref="ReservedWords"/> count, so that a new option does not reject an argument that was valid.</remarks>
    private static IEnumerable<string> UnrecognizedOptions(CommandResult command, string[] args)
    {
        string[] listed = [.. command.Children.OfType<ArgumentResult>()
            .Where(static result => result.Argument.Arity.MaximumNumberOfValues > 1)
            .SelectMany(static result => result.Tokens, static (_, token) => token.Value)];
        string[] known = [.. Known(command.Command)];
        foreach (string text in args.TakeWhile(static text => text != "--").Intersect(listed).Except(known))
        {
            if (!text.StartsWith("--", StringComparison.Ordinal))
                continue;
            string name = text.Split('=')[0];
            if (Spelling.Nearest(name, known.Intersect(ReservedWords.All)) is { } option)
                yield return $"Unrecognized option '{text}'. Did you mean {option}? If it is an argument, put it after '--'.";
            else if (listed.Length > 1 && ReservedWords.All.Contains(name))
                yield return $"This command has no option '{name}'. If it is an argument, put it after '--'.";
        }
    }

    private static void Announce(IEnumerable<string> wrong, CommandResult? at, TextWriter errors)
    {
        foreach (string error in wrong.Select(Readable).Distinct())
        {
            string? near = at is not null && Unknown().Match(error) is { Success: true } unknown ? Spelling.Nearest(unknown.Groups[1].Value, Known(at.Command)) : null;
            errors.WriteLine($"grid: {error}{(near is null ? "" : $" Did you mean {near}?")}");
        }

        string path = string.Join(' ', Path(at).Reverse());
        errors.WriteLine($"Run 'grid {(path.Length > 0 ? path + " " : "")}--help' for usage.");
    }

    private static IEnumerable<string> Path(CommandResult? at)
    {
        for (CommandResult? command = at; command is { Parent: CommandResult }; command = command.Parent as CommandResult)
            yield return command.Command.Name;
    }

    private static IEnumerable<string> Known(Command command) =>
        command.Subcommands.Select(static subcommand => subcommand.Name).Concat(command.Options.SelectMany(static option => option.Aliases.Prepend(option.Name)).Where(static name => name.StartsWith("--", StringComparison.Ordinal)));

    [GeneratedRegex(@"^Cannot parse argument '(?<value>.*)' for (?:option|argument|command) '(?<name>[^']*)' as expected type '(?<type>[^']*)'\.(?:[^\n]*\n(?<choices>.*))?$", RegexOptions.Singleline)]
    private static partial Regex Conversion();

    [GeneratedRegex("^Unrecognized command or argument '(.*)'")]
    private static partial Regex Unknown();
}
