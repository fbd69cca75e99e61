using System.Diagnostics;
using Grid.Server.Configuration;
using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>A <c>grid</c> process on Linux or macOS that outlives this command. Its folder holds its settings, ID and log.</summary>
internal sealed class BackgroundProcess(ProgramRunner runner, string clusterRoot, string folder)
{
    private const int MaxLogBytes = 64 * 1024;

    /// <summary>.NET can neither detach a process nor send its output to a file.</summary>
    private const string Detach = $"""
        cd -P "$0"
        [ ! -e {BackupService.EnvironmentFile} ] || . ./{BackupService.EnvironmentFile}
        nohup "$@" --config "$PWD/{ServerConfiguration.FileName}" >>log 2>&1 </dev/null &
        echo $! >pid
        """;

    private static readonly TimeSpan StopTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(500);

    private string Log => Path.Combine(folder, "log");

    /// <summary>Returns the process ID, or null if the process does not run. An ID can be reused, so the command line must match.</summary>
    public async Task<string?> FindAsync()
    {
        string file = Path.Combine(folder, "pid");
        if (!File.Exists(file))
            return null;
        string id = (await File.ReadAllTextAsync(file)).Trim();
        string realRoot = (await runner.RunAsync(new ProgramCall("pwd", "-P"))).Expect($"resolve {clusterRoot}").Text.TrimEnd('\n');
        string settings = Path.Combine(realRoot, Path.GetRelativePath(clusterRoot, folder), ServerConfiguration.FileName);
        ProgramResult listed = await runner.RunAsync(new ProgramCall("ps", "-ww", "-o", "args=", "-p", id));
        return listed.Text.Contains(settings, StringComparison.Ordinal) ? id : null;
    }

    /// <summary>Starts the process, and returns the offset at which its log begins.</summary>
    public async Task<long> StartAsync(string[] command)
    {
        long offset = File.Exists(Log) ? new FileInfo(Log).Length : 0;
        (await runner.RunAsync(new ProgramCall("sh", ["-aec", Detach, folder, .. command]))).Expect($"start the process of {folder}");
        return offset;
    }

    public async Task StopAsync()
    {
        if (await FindAsync() is not { } id)
            return;
        ProgramResult signaled = await runner.RunAsync(new ProgramCall("kill", id));
        long began = Stopwatch.GetTimestamp();
        while (await FindAsync() is not null)
        {
            signaled.Expect($"stop the process of {folder}");
            if (Stopwatch.GetElapsedTime(began) > StopTimeout)
                throw new CommandException(ExitCode.Failed, $"the process of {folder} has not stopped. See {Log}.");
            await Task.Delay(PollPeriod);
        }
    }

    public async Task<ServiceLog> ReadLogAsync(long offset)
    {
        bool hasExited = await FindAsync() is null;
        using StreamReader log = new(new FileStream(Log, FileMode.OpenOrCreate, FileAccess.Read, FileShare.ReadWrite));
        log.BaseStream.Position = Math.Max(offset, log.BaseStream.Length - MaxLogBytes);
        return new ServiceLog(await log.ReadToEndAsync(), hasExited);
    }
}
