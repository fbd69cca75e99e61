using System.Diagnostics;
using Grid.Node.Primaries;
using Grid.Resp.Sessions;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Resp.Data;

/// <summary>Executes the RESP port's direct reads in the same way as those of other connections.</summary>
internal sealed class RespDirectReader(LocalShards shards, ReadExecutor reads, GridSettings settings) : IDirectReader
{
    public long RoutingVersion => settings.Current.Routing.Version;

    /// <summary>Spans belong to batches, so a silo with tracing has no direct reads on its port.</summary>
    public bool CanRead(int shard) => shards.Find(shard) is not null && !GridSpans.Source.HasListeners();

    public ReadOnlySpan<byte> Read(ReadOnlySpan<byte> request) =>
        reads.Execute(request, static _ => true, Stopwatch.GetTimestamp(), stopsAtDeclined: true);
}
