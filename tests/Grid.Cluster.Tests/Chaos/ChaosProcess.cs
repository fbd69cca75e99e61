using Grid.Cluster.Tests.Server;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Runs <c>grid chaos</c> as a child process.</summary>
internal static class ChaosProcess
{
    public static async Task<CommandOutcome> RunAsync(string folder, TimeSpan limit, params string[] arguments)
    {
        await using ChildProcess chaos = ChildProcess.Start(GridBinary.Path, ["chaos", .. arguments], folder);
        try
        {
            int exitCode = await chaos.ExitAsync(limit);
            return new CommandOutcome(exitCode, chaos.Output, chaos.Errors);
        }
        finally
        {
            // Terminate instead of killing, so that the process cleans up.
            if (!chaos.HasExited)
            {
                chaos.Terminate();
                await chaos.ExitAsync(TimeSpan.FromMinutes(1));
            }
        }
    }
}
