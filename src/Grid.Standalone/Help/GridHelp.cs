using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;

namespace Grid.Server.Help;

/// <summary>Prints the grouped list of commands for <c>grid --help</c>, and the standard help with examples for one command.</summary>
internal sealed class GridHelp : SynchronousCommandLineAction
{
    private const int MaxExamples = 3;

    /// <summary>Help doesn't need a command's required arguments.</summary>
    public override bool ClearsParseErrors => true;

    public static void AddTo(RootCommand root)
    {
        // Users run the harness's commands through grid too.
        root.HelpName = "grid";
        root.Options.OfType<HelpOption>().Single().Action = new GridHelp();
    }

    public override int Invoke(ParseResult parseResult)
    {
        TextWriter output = parseResult.InvocationConfiguration.Output;
        Command command = parseResult.CommandResult.Command;
        if (command is RootCommand)
        {
            WriteGroups(command, output);
            return ExitCode.Done;
        }

        foreach (Option option in command.Options)
            option.HelpName ??= PlaceholderOf(option.ValueType);
        new HelpAction().Invoke(parseResult);
        output.WriteLine("Examples:");
        foreach (string example in CommandExamples.Of(ChangingCommands.PathOf(command)).Take(MaxExamples))
            output.WriteLine($"  grid {example}");
        return ExitCode.Done;
    }

    /// <summary>By default, an option's placeholder repeats its name. Flags have none, and enums list their values.</summary>
    private static string? PlaceholderOf(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type.GetElementType() ?? type;
        if (type == typeof(bool) || type.IsEnum)
            return null;
        return type.IsPrimitive ? "NUMBER" : "VALUE";
    }

    private static void WriteGroups(Command root, TextWriter output)
    {
        output.WriteLine(root.Description);
        output.WriteLine();
        output.WriteLine("Usage: grid COMMAND [OPTIONS]");
        foreach ((string title, (string Name, string Summary)[] commands) in CommandGroups.All)
        {
            output.WriteLine();
            output.WriteLine($"{title}:");
            foreach ((string name, string summary) in commands)
                output.WriteLine($"  {name,-14}{summary}");
        }

        output.WriteLine();
        output.WriteLine("'grid COMMAND --help' shows options and examples; 'grid --version' the version.");
    }
}
