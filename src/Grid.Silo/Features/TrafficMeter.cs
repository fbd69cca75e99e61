using System.Runtime.CompilerServices;
using Grid.Formats.Operations;
using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Telemetry;

namespace Grid.Silo.Features;

/// <summary>Reads the counters of the silo's Redis port, primaries and process.</summary>
internal sealed class TrafficMeter(IServiceProvider services, GridSettings settings, OperationMeter operations, TimeProvider time)
    : ITrafficMeter
{
    public SiloTraffic Read() => new(
        time.NowMs,
        settings.Current.RespPort == 0 ? 0 : ReadPort(),
        ReadPrimaries(),
        (long)Environment.CpuUsage.TotalTime.TotalMilliseconds / Environment.ProcessorCount);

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
