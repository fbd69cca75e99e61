using System.Runtime.CompilerServices;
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
        operations.OperationCount,
        (long)Environment.CpuUsage.TotalTime.TotalMilliseconds / Environment.ProcessorCount);

    /// <summary>Kept apart, so that a silo without a port doesn't load its assembly.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private long ReadPort() => OptionalFeatures.Resp(services).OperationCount;
}
