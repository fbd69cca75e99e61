using System.CommandLine;
using System.Diagnostics;
using Grid.Client;
using Grid.Server.Serving;
using Grid.Server.Terminals;

namespace Grid.Server;

/// <summary>Runs a command of <c>grid</c> or of its harness: handles signals and closed pipes, and maps failures to exit codes.</summary>
internal static class CommandRunner
{
    /// <summary>The <see cref="Stopwatch"/> timestamp at which the command started.</summary>
    public static long Began { get; private set; }

    /// <summary>Parses the arguments and runs the command.</summary>
    /// <param name="createRoot">Creates the program's commands.</param>
    /// <param name="args">The arguments of the process.</param>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(Func<RootCommand> createRoot, string[] args)
    {
        Began = Stopwatch.GetTimestamp();
        RootCommand root = createRoot();
        if (!CommandLines.TryParse(root, args, Console.Error, out ParseResult? parsed))
            return ExitCode.Usage;
        InvocationConfiguration invocation = new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };

        // A silo handles SIGTERM and Ctrl-C itself so that it can shut down gracefully.
        bool isSilo = parsed.CommandResult.Command.Name == ServeCommand.Name;
        if (!isSilo)
            OutputPipe.Watch();
        using Interruption? interruption = isSilo ? null : new Interruption();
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
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // A silo also reports the errors of its metadata store in this way.
            await ReportAsync($"{failure.Message.TrimEnd('.')}.{OutcomeOf(failure)}");
            return ExitCode.Failed;
        }
        catch (OperationCanceledException interrupted)
        {
            await Console.Error.WriteLineAsync($"grid: interrupted.{OutcomeOf(interrupted)}");
            return ExitCode.Interrupted;
        }

        static Task ReportAsync(string error) => Console.Error.WriteLineAsync(SystemdJournal.AsError($"grid: {error}"));

        string OutcomeOf(Exception failure) => ChangingCommands.DescribeOutcome(parsed.CommandResult.Command, failure);
    }
}
