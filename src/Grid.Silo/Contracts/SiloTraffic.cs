using Grid.Replication.Layout;

namespace Grid.Silo.Contracts;

/// <summary>The wire format of <see cref="TrafficSample"/>.</summary>
[GenerateSerializer, Immutable, Alias("Grid.SiloTraffic")]
internal readonly record struct SiloTraffic(
    [property: Id(0)] long AtMs, [property: Id(1)] long Received, [property: Id(2)] long Executed, [property: Id(3)] long CpuMs)
{
    public TrafficSample ToSample(string silo) => new(silo, AtMs, Received, Executed, CpuMs);
}

/// <summary>Reads this silo's traffic counters. Implementations are thread-safe.</summary>
internal interface ITrafficMeter
{
    SiloTraffic Read();
}
