using Grid.Node.FullSync;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class BackgroundPriorityTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_threads_are_nicer_only_with_a_low_priority(bool hasLowPriority)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux reports a thread's niceness.");
        int own = ReadNiceness();
        using BackgroundThreads threads = new(hasLowPriority);

        int niceness = await threads.RunAsync(static () => Task.FromResult(ReadNiceness()));

        Assert.Equal(hasLowPriority ? Math.Max(own, 5) : own, niceness);
    }

    private static int ReadNiceness()
    {
        string status = File.ReadAllText("/proc/thread-self/stat");
        return int.Parse(status[(status.LastIndexOf(')') + 2)..].Split(' ')[16], System.Globalization.CultureInfo.InvariantCulture);
    }
}
