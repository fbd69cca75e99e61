using System.Runtime.CompilerServices;
using Grid.Formats.Operations;
using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Telemetry;
using Grid.Transport.Sockets;

namespace Grid.Silo.Features;

/// <summary>Reads the counters of the silo's Redis port, primaries and process.</summary>
internal sealed class TrafficMeter(
    IServiceProvider services, GridSettings settings, OperationMeter operations, SocketLoops loops, TimeProvider time) : ITrafficMeter
{
    private readonly BottleneckTime _bottleneck = new();

    public SiloTraffic Read() => new(
        time.NowMs,
        settings.Current.RespPort == 0 ? 0 : ReadPort(),
        ReadPrimaries(),
        (long)_bottleneck.Advance(ReadBusyTimes).TotalMilliseconds);

    /// <summary>One lane can be the limit while most CPUs are idle.</summary>
    private TimeSpan[] ReadBusyTimes() => [Environment.CpuUsage.TotalTime / Environment.ProcessorCount, .. loops.ReadBusyTimes()];

    /// <summary>Leaves out requests for statistics. One INFO command makes one for each database and shard.</summary>
    private long ReadPrimaries()
    {
        OperationSnapshot executed = operations.Snapshot();
        return executed.Operations - executed.Of(OperationKind.Statistics);
    }

    /// <summary>Kept apart, so that a silo without a port doesn't load its assembly.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private long ReadPort() => OptionalFeatures.Resp(services).OperationCount;
}
