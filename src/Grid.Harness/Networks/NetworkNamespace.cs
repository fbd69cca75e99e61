using System.Globalization;
using System.Net;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Networks;

/// <summary>
/// A network namespace that belongs to a run. Requires Linux, root and <c>ip</c>. The machine's own namespace is never changed.
/// </summary>
/// <param name="Run">The ID of the process that created the namespace, in hexadecimal.</param>
/// <param name="Part">The namespace's role in the run.</param>
internal sealed record NetworkNamespace(string Run, string Part)
{
    private const string Prefix = "gridc";

    /// <summary>The run ID of this process.</summary>
    public static string OwnRun => Environment.ProcessId.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>The name for <c>ip netns</c>.</summary>
    public string Name => $"{Prefix}{Run}-{Part}";

    /// <summary>The command prefix that runs a program in the namespace.</summary>
    public string[] Within => ["ip", "netns", "exec", Name];

    /// <summary>Returns why namespaces cannot be created on this machine, or null if they can.</summary>
    public static async Task<string?> FindProblemAsync()
    {
        if (!OperatingSystem.IsLinux())
            return "this command requires Linux network namespaces";
        if (!Environment.IsPrivilegedProcess)
            return "this command creates network namespaces, which requires root";
        try
        {
            NetworkNamespace probe = new(OwnRun, "probe");
            await ProgramRun.RunAsync(true, "ip", "netns", "add", probe.Name);
            await ProgramRun.RunAsync(true, "ip", "netns", "del", probe.Name);
            return null;
        }
        catch (CommandException failure)
        {
            return $"cannot create network namespaces: {failure.Message}";
        }
    }

    /// <summary>Removes the namespaces of killed runs, whose process no longer exists.</summary>
    public static async Task RemoveLeftoversAsync()
    {
        foreach (string line in (await ProgramRun.RunAsync(true, "ip", "netns", "list")).Split('\n'))
        {
            string name = line.Split(' ')[0];
            if (name.StartsWith(Prefix, StringComparison.Ordinal) && name[Prefix.Length..].Split('-', 2) is [string run, string part]
                && int.TryParse(run, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out int process)
                && !Directory.Exists(string.Create(CultureInfo.InvariantCulture, $"/proc/{process}")))
            {
                await new NetworkNamespace(run, part).RemoveAsync();
            }
        }
    }

    /// <summary>Creates the namespace.</summary>
    /// <exception cref="CommandException">The namespace cannot be created.</exception>
    public async Task MakeAsync()
    {
        await ProgramRun.RunAsync(true, "ip", "netns", "add", Name);
        await IpAsync("link", "set", "lo", "up");
    }

    /// <summary>Kills the remaining processes in the namespace, and removes it with its interfaces.</summary>
    public async Task RemoveAsync()
    {
        foreach (string process in (await ProgramRun.RunAsync(false, "ip", "netns", "pids", Name)).Split('\n', StringSplitOptions.RemoveEmptyEntries))
            ProcessSignal.TrySend(int.Parse(process, CultureInfo.InvariantCulture), ProcessSignal.Kill);
        await ProgramRun.RunAsync(false, "ip", "netns", "del", Name);
    }

    /// <summary>Runs <c>ip</c> in the namespace.</summary>
    /// <exception cref="CommandException">The command failed.</exception>
    public Task IpAsync(params string[] arguments) => ProgramRun.RunAsync(true, ["ip", "-n", Name, .. arguments]);

    /// <summary>Assigns an address to an interface and brings it up.</summary>
    /// <param name="name">The interface.</param>
    /// <param name="address">The address.</param>
    /// <param name="bits">The prefix length.</param>
    public async Task SetUpAsync(string name, IPAddress address, int bits)
    {
        await IpAsync("addr", "add", string.Create(CultureInfo.InvariantCulture, $"{address}/{bits}"), "dev", name);
        await IpAsync("link", "set", name, "up");
    }
}
