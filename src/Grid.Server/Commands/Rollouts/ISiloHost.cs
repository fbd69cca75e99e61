using Grid.Server.Commands.Init;

namespace Grid.Server.Commands.Rollouts;

/// <summary>Controls the process and the files of one silo. Every operation is safe to repeat.</summary>
/// <remarks>A failure throws a <see cref="CommandException"/> that names the host.</remarks>
internal interface ISiloHost
{
    /// <summary>Reads a file in the directory of the silo's installed settings. Returns null if it does not exist.</summary>
    Task<string?> ReadAsync(string file);

    /// <summary>Replaces such a file atomically, or deletes it if the text is null.</summary>
    Task WriteAsync(string file, string? text);

    /// <summary>Validates settings with the silo's own program, without installing them.</summary>
    Task CheckAsync(string settings);

    /// <summary>Installs and starts a new silo, with the program that another one runs.</summary>
    Task InstallAsync(PlannedSilo model);

    /// <summary>Makes a program available, and checks that it accepts the silo's settings. The silo is not affected.</summary>
    Task StageAsync(string program);

    /// <summary>Stops the silo gracefully, and starts it without waiting until it is ready.</summary>
    Task RestartAsync(bool usesStagedProgram);

    /// <summary>Returns the end of the log if the silo has exited since it was started, or else an empty string.</summary>
    Task<string> ReadExitLogAsync();

    /// <summary>Stops the silo for good. Its data remains.</summary>
    Task UninstallAsync();
}

/// <summary>The files beside a silo's installed settings that let an interrupted command resume.</summary>
internal static class HostFiles
{
    /// <summary>The last settings that are known to have taken effect.</summary>
    public const string Applied = "applied.json";

    /// <summary>Exists from before a change until the cluster is healthy with it.</summary>
    public const string Pending = "pending";

    /// <summary>The fingerprint of the program of the last complete upgrade.</summary>
    public const string Program = "program.id";
}
