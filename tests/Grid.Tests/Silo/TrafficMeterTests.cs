using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Features;
using Grid.Silo.Telemetry;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the counters from which the rebalancer decides on primary affinity.</summary>
public sealed class TrafficMeterTests
{
    [Fact]
    public void The_busiest_resource_of_each_interval_counts()
    {
        BottleneckTime bottleneck = new();

        Assert.Equal(90, Advance(10, 90, 0));
        Assert.Equal(170, Advance(20, 91, 80));
        Assert.Equal(200, Advance(50, 92, 81));

        double Advance(params long[] seconds) => bottleneck.Advance(() => Array.ConvertAll(seconds, TimeSpan.FromSeconds)).TotalSeconds;
    }

    [Fact]
    public void Requests_for_statistics_are_no_traffic()
    {
        using ServiceProvider services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        OperationMeter operations = new(services.GetRequiredService<IMeterFactory>());
        using SocketLoops loops = new(Lanes.One, static _ => { });
        TrafficMeter meter = new(services, new GridSettings(Options.Create(new GridOptions())), operations, loops, TimeProvider.System);
        BatchTally tally = new(Stopwatch.GetTimestamp());
        tally.Add(new BatchTally.Group(operations.TallyOf("default"), OperationKind.Set, OperationStatus.Ok, 3));
        tally.Add(new BatchTally.Group(operations.TallyOf("default"), OperationKind.Get, OperationStatus.NotFound, 4));
        tally.Add(new BatchTally.Group(operations.TallyOf("default"), OperationKind.Statistics, OperationStatus.Ok, 1024));
        operations.Count(tally, BatchStatus.Ok);

        SiloTraffic traffic = meter.Read();

        Assert.Equal((0, 7), (traffic.Received, traffic.Executed));
    }
}
