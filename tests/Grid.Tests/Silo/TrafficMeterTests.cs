using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Features;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the counters from which the rebalancer decides on primary affinity.</summary>
public sealed class TrafficMeterTests
{
    [Fact]
    public void Requests_for_statistics_are_no_traffic()
    {
        using ServiceProvider services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        OperationMeter operations = new(services.GetRequiredService<IMeterFactory>());
        TrafficMeter meter = new(services, new GridSettings(Options.Create(new GridOptions())), operations, TimeProvider.System);
        BatchTally tally = new(Stopwatch.GetTimestamp());
        tally.Add(new BatchTally.Group(operations.TallyOf("default"), OperationKind.Set, OperationStatus.Ok, 3));
        tally.Add(new BatchTally.Group(operations.TallyOf("default"), OperationKind.Get, OperationStatus.NotFound, 4));
        tally.Add(new BatchTally.Group(operations.TallyOf("default"), OperationKind.Statistics, OperationStatus.Ok, 1024));
        operations.Count(tally, BatchStatus.Ok, stripe: 0);

        SiloTraffic traffic = meter.Read();

        Assert.Equal((0, 7), (traffic.Received, traffic.Executed));
    }
}
