using System.CommandLine;
using System.Diagnostics;
using Grid.Client;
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
using Grid.Server.Terminals;

namespace Grid.Server;

/// <summary>The entry point of <c>grid</c>: defines all commands and maps their failures to exit codes.</summary>
internal static class GridCommand
{
    private const string Description = "Run and manage Grid, a clustered in-memory data grid.";

    /// <summary>The <see cref="Stopwatch"/> timestamp at which the command started.</summary>
    public static long Began { get; private set; }

    /// <summary>Parses the arguments and runs the command.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(string[] args)
    {
        Began = Stopwatch.GetTimestamp();
        bool isSilo = args is ["serve", ..];

        // The call loads Grid.Harness, and with it the Orleans types of all commands.
        if (!isSilo && HarnessCommands.TryRunChild(args) is { } child)
            return await child;
        Command serve = ServeCommand.Create();

        // A silo would keep the code and the options of all other commands in memory.
        RootCommand root = isSilo ? new RootCommand(Description) { serve } : Create(serve);
        if (!CommandLines.TryParse(root, args, Console.Error, out ParseResult? parsed))
            return ExitCode.Usage;
        InvocationConfiguration invocation = new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };

        // A silo handles SIGTERM and Ctrl-C itself so that it can shut down gracefully.
        if (parsed.CommandResult.Command != serve)
            OutputPipe.Watch();
        using Interruption? interruption = parsed.CommandResult.Command == serve ? null : new Interruption();
        try
        {
            return await parsed.InvokeAsync(invocation, interruption?.Token ?? CancellationToken.None);
        }
        catch (CommandException expected)
        {
            await ReportAsync(expected.Message);
            return expected.ExitCode;
        }
        catch (GridException failure)
        {
            await ReportAsync($"{failure.Message}{OutcomeOf(failure)}");
            return ExitCode.Failed;
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException)
        {
            // Orleans includes a stack trace in some messages.
            string reason = failure.Message.Split('\n')[0].TrimEnd('\r', '.');
            await ReportAsync($"the cluster is not responding: {reason}.{OutcomeOf(failure)}");
            return ExitCode.Unreachable;
        }
        catch (OutputClosedException)
        {
            return ExitCode.BrokenPipe;
        }
        catch (OperationCanceledException interrupted)
        {
            await Console.Error.WriteLineAsync($"grid: interrupted.{OutcomeOf(interrupted)}");
            return ExitCode.Interrupted;
        }

        static Task ReportAsync(string error) => Console.Error.WriteLineAsync(SystemdJournal.AsError($"grid: {error}"));

        string OutcomeOf(Exception failure) => ChangingCommands.DescribeOutcome(parsed.CommandResult.Command, failure);
    }

    /// <summary>Creates the root command with all subcommands.</summary>
    public static RootCommand Create(Command? serve = null) => new(Description)
    {
        serve ?? ServeCommand.Create(),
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
        HarnessCommands.CreateBench(),
        HarnessCommands.CreateChaos(),
    };
}
