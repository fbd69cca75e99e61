using Grid.Transport;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests the clock that limits how long a call keeps a shared thread.</summary>
public sealed class ThreadCpuTimeTests
{
    [Fact]
    public void The_clock_advances_only_while_its_thread_runs()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Other systems use the elapsed time.");
        TimeSpan work = TimeSpan.FromMilliseconds(200);
        Thread worker = new(() =>
        {
            TimeSpan end = ThreadCpuTime.Read() + work;
            while (ThreadCpuTime.Read() < end)
                Thread.SpinWait(100);
        });
        TimeSpan before = ThreadCpuTime.Read();
        worker.Start();
        worker.Join();
        Assert.InRange(ThreadCpuTime.Read() - before, TimeSpan.FromTicks(1), work / 2);
    }
}
