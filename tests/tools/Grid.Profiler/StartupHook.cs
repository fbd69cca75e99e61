using Grid.Profiler;

/// <summary>The entry point for <c>DOTNET_STARTUP_HOOKS</c>. The runtime requires this name, without a namespace.</summary>
internal static class StartupHook
{
    public static void Initialize()
    {
        string folder = Environment.GetEnvironmentVariable("JIT_RECORDINGS")
            ?? throw new InvalidOperationException("Set JIT_RECORDINGS to the directory for the recordings.");
        JitRecorder recorder = new(Path.Combine(folder, $"{Environment.ProcessId}.txt"));
        AppDomain.CurrentDomain.ProcessExit += (_, _) => recorder.Dispose();
    }
}
