namespace Grid.Server.Serving;

/// <summary>The runtime settings that suit a silo or a continuous backup. Other commands keep the defaults, as applications do.</summary>
internal static class SiloRuntime
{
    private const string SpinLimit = "System.Threading.ThreadPool.UnfairSemaphoreSpinLimit";
    private const string NoCompiledResolvers = "Microsoft.Extensions.DependencyInjection.DisableDynamicEngine";
    private const string NoCompiledInvokers = "Switch.System.Reflection.ForceInterpretedInvoke";

    /// <summary>Call this before anything uses the thread pool. The environment and the runtime configuration take precedence.</summary>
    public static void Configure()
    {
        // A silo resolves its services at its start and for a new grain, which does not repay compiling code for each of them.
        if (!AppContext.TryGetSwitch(NoCompiledResolvers, out _))
            AppContext.SetSwitch(NoCompiledResolvers, true);

        // Reflection would compile code for the second call of a constructor. Orleans creates each of its codecs only a few times.
        if (!AppContext.TryGetSwitch(NoCompiledInvokers, out _))
            AppContext.SetSwitch(NoCompiledInvokers, true);

        // Requests run on the socket loops. A pool thread that spins for more work rarely finds any, and spinning was a third of the
        // CPU time of an idle silo or a backup.
        if (OperatingSystem.IsLinux() && AppContext.GetData(SpinLimit) is null)
            AppContext.SetData(SpinLimit, "0");
    }
}
