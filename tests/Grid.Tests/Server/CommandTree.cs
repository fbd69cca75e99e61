using System.CommandLine;
using Grid.Harness;
using Grid.Server;

namespace Grid.Tests.Server;

/// <summary>All commands that a user of <c>grid</c> can run, in one tree: its own, and those that it passes to the harness.</summary>
internal static class CommandTree
{
    public static RootCommand Create()
    {
        RootCommand root = GridCommand.Create();
        foreach (Command command in HarnessEntry.CreateCommands())
        {
            root.Subcommands.Remove(root.Subcommands.Single(placeholder => placeholder.Name == command.Name));
            root.Add(command);
        }

        return root;
    }
}
