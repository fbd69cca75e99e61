using System.CommandLine;
using Grid.Server.Commands.BackingStores;
using Grid.Server.Commands.Backups;
using Grid.Server.Commands.Certificates;
using Grid.Server.Commands.Digests;
using Grid.Server.Commands.Doctor;
using Grid.Server.Commands.Entries;
using Grid.Server.Commands.Following;
using Grid.Server.Commands.Init;
using Grid.Server.Commands.Operations;
using Grid.Server.Commands.Queries;
using Grid.Server.Commands.Queues;
using Grid.Server.Commands.Rollouts;
using Grid.Server.Commands.Status;
using Grid.Server.Commands.Transfer;
using Grid.Server.Commands.Users;
using Grid.Server.Configuration;
using Grid.Server.Serving;

namespace Grid.Server;

/// <summary>The entry point of <c>grid</c>: defines all commands.</summary>
internal static class GridCommand
{
    private const string Description = "Run and manage Grid, a clustered in-memory data grid.";

    /// <summary>Parses the arguments and runs the command.</summary>
    /// <returns>The exit code.</returns>
    public static Task<int> RunAsync(string[] args) =>
        CommandRunner.RunAsync(args is [ServeCommand.Name, ..] ? CreateForSilo : Create, args);

    /// <summary>Creates the root command with all subcommands. Those of <see cref="HarnessCommands"/> have only their names.</summary>
    public static RootCommand Create() => new(Description)
    {
        ServeCommand.Create(),
        InitCommand.Create(),
        ClusterCommand.Create(),
        ConfigCommand.Create(),
        StatusCommand.Create(),
        TopCommand.Create(),
        EventsCommand.Create(),
        GetCommand.Create(),
        SetCommand.Create(),
        IncrCommand.Create(),
        DelCommand.Create(),
        ScanCommand.Create(),
        QueryCommand.Create(),
        IndexCommand.Create(),
        WatchCommand.Create(),
        ImportCommand.Create(),
        ExportCommand.Create(),
        BackupCommand.Create(),
        RestoreCommand.Create(),
        FollowCommand.Create(),
        TransactionsCommand.Create(),
        QueueCommand.Create(),
        StoreCommand.Create(),
        DigestCommand.Create(),
        DoctorCommand.Create(),
        DropCommand.Create(),
        DrainCommand.Create(),
        ShardCommand.Create(),
        RecordsCommand.Create(),
        KeyspaceCommand.Create(),
        UserCommand.Create(),
        CertificateCommand.Create(),
        new Command(HarnessCommands.Bench),
        new Command(HarnessCommands.Chaos),
    };

    /// <summary>A silo would keep the code and the options of all other commands in memory.</summary>
    private static RootCommand CreateForSilo() => new(Description) { ServeCommand.Create() };
}
