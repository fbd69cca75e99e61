namespace Grid.Silo.Time;

/// <summary>Counts the threads of this process that are running or waiting for a CPU.</summary>
internal static class RunnableThreads
{
    private const string Tasks = "/proc/self/task";

    /// <summary>Returns their number without the calling thread, or 0 if the operating system does not report it.</summary>
    public static int CountOthers()
    {
        try
        {
            return OperatingSystem.IsLinux() ? Math.Max(0, Directory.EnumerateDirectories(Tasks).Count(IsRunnable) - 1) : 0;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    private static bool IsRunnable(string task)
    {
        try
        {
            // The state follows the thread's name, which is in parentheses and can contain any character.
            ReadOnlySpan<byte> status = File.ReadAllBytes(Path.Combine(task, "stat"));
            return status[(status.LastIndexOf((byte)')') + 1)..].StartsWith(" R"u8);
        }
        catch (IOException)
        {
            // The thread has ended.
            return false;
        }
    }
}
