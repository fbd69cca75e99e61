namespace Grid.Server;

/// <summary>The process exit codes, documented in src/docs/reference/command-line.md.</summary>
public static class ExitCode
{
    /// <summary>The command succeeded.</summary>
    public const int Done = 0;

    /// <summary>The command failed. The message on standard error explains what to do.</summary>
    public const int Failed = 1;

    /// <summary>The command line or the configuration is invalid. Nothing was attempted.</summary>
    public const int Usage = 2;

    /// <summary>No silo of the cluster could be reached.</summary>
    public const int Unreachable = 3;

    /// <summary>The result is negative: the key does not exist, the condition was not met, or copies differ.</summary>
    public const int No = 4;

    /// <summary>The reader of standard output closed the pipe, as <c>head</c> does. Shells report the same code for SIGPIPE.</summary>
    public const int BrokenPipe = 141;

    /// <summary>The command was interrupted by Ctrl-C, SIGTERM or SIGHUP.</summary>
    public const int Interrupted = 130;
}

/// <summary>An expected failure whose message is shown to the user without a stack trace.</summary>
public sealed class CommandException(int exitCode, string message, Exception? cause = null) : Exception(message, cause)
{
    public int ExitCode { get; } = exitCode;

    /// <summary>Converts a library's argument exception to a usage error with the same message.</summary>
    public static CommandException Usage(ArgumentException refused) => new(Server.ExitCode.Usage, refused.Message.Split(" (Parameter '")[0], refused);
}
