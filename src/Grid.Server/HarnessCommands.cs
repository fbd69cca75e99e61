using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Grid.Server.Programs;
using Grid.Server.Terminals;

namespace Grid.Server;

/// <summary>Passes <c>grid bench</c> and <c>grid chaos</c> to the program Grid.Harness, which parses and runs them.</summary>
internal static partial class HarnessCommands
{
    public const string Bench = "bench";
    public const string Chaos = "chaos";

    /// <summary>
    /// Returns whether the arguments name one of these commands. <c>--help</c> can precede the name, and so can the directive
    /// <c>[suggest]</c> of a shell's completion, which passes the whole line as one argument.
    /// </summary>
    public static bool IsSelectedBy(string[] args) =>
        Array.Find(args, static argument => argument is not ['-' or '[' or '/', ..])?.Split(' ')
            is [Bench or Chaos, ..] or [BundledProgram.Grid, Bench or Chaos, ..];

    /// <summary>Runs the harness. On Unix it replaces this process, so that it has the same ID, signals and pipes.</summary>
    /// <returns>The exit code.</returns>
    public static int Run(string[] args)
    {
        try
        {
            string[] command = [.. BundledProgram.Find(BundledProgram.Harness), .. args];
            return OperatingSystem.IsWindows() ? RunAsChild(command) : throw ReplaceProcess(command);
        }
        catch (CommandException failure)
        {
            Console.Error.WriteLine($"grid: {failure.Message}");
            return failure.ExitCode;
        }
    }

    /// <summary>Runs a program on this console, and returns its exit code.</summary>
    /// <exception cref="CommandException">The program cannot start.</exception>
    internal static int RunAsChild(string[] command)
    {
        // Windows sends Ctrl-C to both processes. This one stays until the child has cleaned up.
        using Interruption interruption = new();
        try
        {
            using Process child = Process.Start(command[0], command[1..]);
            child.WaitForExit();
            return child.ExitCode;
        }
        catch (Win32Exception failure)
        {
            throw StartFailure(command[0], failure.NativeErrorCode);
        }
    }

    /// <summary>Returns only if the program cannot start.</summary>
    private static CommandException ReplaceProcess(string[] command)
    {
        RemoveDiagnosticSocket();
        _ = Exec(command[0], [.. command, null]);
        return StartFailure(command[0], Marshal.GetLastPInvokeError());
    }

    /// <summary>The harness's runtime listens at the same path. If the file remained, dotnet-trace could not attach.</summary>
    private static void RemoveDiagnosticSocket()
    {
        try
        {
            foreach (string socket in Directory.GetFiles(Path.GetTempPath(), $"dotnet-diagnostic-{Environment.ProcessId}-*-socket"))
                File.Delete(socket);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // A container can lack the directory. The command works without diagnostics.
            return;
        }
    }

    private static CommandException StartFailure(string program, int error) => new(
        ExitCode.Failed,
        $"failed to start {program}: {Marshal.GetPInvokeErrorMessage(error).TrimEnd('.')}. Check that it exists and is executable.");

    [LibraryImport("libc", EntryPoint = "execvp", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Exec(string file, string?[] arguments);
}
