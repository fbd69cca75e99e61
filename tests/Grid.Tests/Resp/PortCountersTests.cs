using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

public sealed class PortCountersTests
{
    [Fact]
    public void Reading_the_counters_for_INFO_allocates_nothing_for_unused_commands()
    {
        using RespRig rig = new();
        PortCounters counters = new(rig.Server.Commands);
        counters.OnCalled(rig.Server.Commands.Indexed[0]);
        Assert.Equal(1, Assert.Single(counters.Commands).Calls);

        long before = GC.GetAllocatedBytesForCurrentThread();
        CommandCounts[] used = [.. counters.Commands];
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, used.Length, 2000);
    }
}
