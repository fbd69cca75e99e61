using Grid.Transport;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests the load of a lane, by which the rebalancer releases primary affinity.</summary>
public sealed class LoopBusyTimeTests
{
    [Fact]
    public async Task Other_threads_read_the_CPU_time_of_the_loop()
    {
        Assert.SkipUnless(Epoll.IsSupported, "Only Linux has socket loops.");
        using SocketLoop loop = new(TimeSpan.Zero, static _ => { });

        TimeSpan before = await ReadOnLoopAsync();
        TimeSpan busy = loop.BusyTime;
        TimeSpan after = await ReadOnLoopAsync();

        Assert.InRange(busy, before, after);

        Task<TimeSpan> ReadOnLoopAsync()
        {
            TaskCompletionSource<TimeSpan> read = new(TaskCreationOptions.RunContinuationsAsynchronously);
            Assert.True(loop.TryPost(() => read.SetResult(ThreadCpuTime.Read())));
            return read.Task.WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
        }
    }
}
