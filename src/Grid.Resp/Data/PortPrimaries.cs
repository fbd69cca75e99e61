using System.Diagnostics;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Time;
using Grid.Resp.Sessions;
using Grid.Silo.Telemetry;

namespace Grid.Resp.Data;

/// <summary>Connects the RESP port to the hosts of this silo's primaries. It uses no Orleans types.</summary>
/// <param name="shards">The silo's primaries.</param>
/// <param name="layout">Returns the current number of shards and the routing of keyspaces.</param>
/// <param name="meter">Counts the commands.</param>
/// <param name="clock">Returns the current time.</param>
/// <param name="isPersisted">Whether the port's writes wait for the disks.</param>
/// <param name="hasCalls">Looks for the port's calls.</param>
internal sealed class PortPrimaries(
    LocalShards shards,
    Func<(int ShardCount, KeyspaceRouting Routing)> layout,
    OperationMeter meter,
    Func<Instant> clock,
    bool isPersisted,
    HasCallsFor hasCalls) : ILocalPrimaries
{
    [ThreadStatic]
    private static DirectRun? _run;

    /// <summary>The copies that answer the gets for primaries on other silos.</summary>
    public ReplicaReads Replicas { get; init; } = ReplicaReads.None;

    public KeyspaceRouting Routing => layout().Routing;

    public bool IsEverything
    {
        get
        {
            if (isPersisted || shards.Find(0) is not { Primary.CommitsAlone: true })
                return false;
            int shard = layout().ShardCount - 1;
            while (shard > 0 && shards.Find(shard) is not null)
                shard--;
            return shard == 0;
        }
    }

    public bool CanExecute(int shard, bool isWrite) =>
        shards.Find(shard) is { } host && (!isWrite || (!isPersisted && host.Primary.CommitsAlone));

    public bool CanGet(int shard) => shards.Find(shard) is not null || Replicas.Find(shard)?.ReadLease is not null;

    public int Execute(DirectWindow window, RespWriter replies)
    {
        KeyspaceRouting routing = layout().Routing;
        if (!ReadExecutor.IsCurrent(routing, window.Routing.Version, window.Keyspace))
            return 0;
        BatchTally tally = new(Stopwatch.GetTimestamp());
        DirectRun run = _run ??= new DirectRun();
        try
        {
            int executed = run.Execute(shards, Replicas, hasCalls, routing, window, replies, clock());
            run.AddTo(ref tally, meter);
            if (tally.Count > 0)
                meter.Count(tally, BatchStatus.Ok);
            return executed;
        }
        finally
        {
            run.Clear();
        }
    }
}
