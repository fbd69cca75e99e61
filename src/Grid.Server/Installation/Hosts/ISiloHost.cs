namespace Grid.Server.Installation.Hosts;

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

    /// <summary>Makes the program available, and checks that the silo can start. No service or secret is installed yet.</summary>
    /// <param name="model">A running silo whose program to use, or null for the program of the cluster's manifest.</param>
    Task PrepareAsync(PlannedSilo? model);

    /// <summary>Installs the missing parts of a prepared silo, and starts it unless it runs.</summary>
    Task StartAsync();

    /// <summary>Makes a program available, and checks that it accepts the silo's settings. The silo is not affected.</summary>
    Task StageAsync(string program);

    /// <summary>Stops the silo gracefully, and starts it without waiting until it is ready.</summary>
    Task RestartAsync(bool usesStagedProgram);

    /// <summary>Stops the silo gracefully, and the backup service if it runs here.</summary>
    Task StopAsync();

    Task<ServiceLog> ReadLogAsync();

    /// <summary>Starts or restarts the backup service. Returns a function that reads the log of the new process.</summary>
    Task<Func<Task<ServiceLog>>> RestartBackupAsync(PlannedBackup backup);

    /// <summary>Stops the silo for good. Its data remains.</summary>
    Task UninstallAsync();
}

/// <summary>The end of a service's log, and whether its process has exited since it was started.</summary>
internal sealed record ServiceLog(string Text, bool HasExited)
{
    /// <summary>The lines to show in an error.</summary>
    public string Tail => string.Join('\n', Text.TrimEnd().Split('\n').TakeLast(15));
}

/// <summary>The files beside a silo's installed settings that let an interrupted command resume.</summary>
internal static class HostFiles
{
    /// <summary>The last settings that are known to have taken effect.</summary>
    public const string Applied = "applied.json";

    /// <summary>New settings, while they are validated.</summary>
    public const string Candidate = "candidate.json";

    /// <summary>Exists from before a change until the cluster is healthy with it.</summary>
    public const string Pending = "pending";

    /// <summary>The fingerprint of the program of the last complete upgrade.</summary>
    public const string Program = "program.id";
}
