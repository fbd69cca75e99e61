using Grid.Harness.Bench.Sync;

namespace Grid.Server.Serving;

/// <summary>The runtime settings that suit a process with only a silo. Other commands keep the defaults, as applications do.</summary>
internal static class SiloRuntime
{
    private const string SpinLimit = "System.Threading.ThreadPool.UnfairSemaphoreSpinLimit";

    /// <summary>Call this before anything uses the thread pool. The environment and the runtime configuration take precedence.</summary>
    public static void Configure(string[] args)
    {
        // Requests run on the socket loops. A pool thread that spins for more work rarely finds any, and spinning was a third of an
        // idle silo's CPU time.
        if (args is ["serve" or SyncBenchSilo.SiloCommand, ..] && OperatingSystem.IsLinux() && AppContext.GetData(SpinLimit) is null)
            AppContext.SetData(SpinLimit, "0");
    }
}
