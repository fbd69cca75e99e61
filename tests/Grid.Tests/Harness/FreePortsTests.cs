using Grid.Harness.Networks;
using Xunit;

namespace Grid.Tests.Harness;

public sealed class FreePortsTests
{
    [Fact]
    public void Found_ports_are_distinct_and_outside_the_ephemeral_range()
    {
        int[] ports = FreePorts.Find(30);
        Assert.Equal(30, ports.Distinct().Count());
        Assert.All(ports, static port => Assert.InRange(port, 1024, 32_767));
    }
}
