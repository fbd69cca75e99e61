using Grid.Silo.Time;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class RunnableThreadsTests
{
    private volatile bool _isOver;

    [Fact]
    public void Threads_that_wait_for_a_CPU_are_counted()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux reports the states of threads.");
        Thread[] threads = [.. Enumerable.Range(0, Environment.ProcessorCount + 1).Select(_ => new Thread(Spin))];
        Array.ForEach(threads, static thread => thread.Start());
        bool areCounted = SpinWait.SpinUntil(() => RunnableThreads.CountOthers() >= threads.Length, TimeSpan.FromMinutes(1));
        _isOver = true;
        Array.ForEach(threads, static thread => thread.Join());
        Assert.True(areCounted);
    }

    private void Spin()
    {
        while (!_isOver)
            Thread.SpinWait(100);
    }
}
