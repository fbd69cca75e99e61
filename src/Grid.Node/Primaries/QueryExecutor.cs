using System.Text;
using Grid.Commands.Queries;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Node.Telemetry;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Silo.Telemetry;
using Grid.Storage;

namespace Grid.Node.Primaries;

/// <summary>Executes direct queries on the calling thread, locking one shard at a time. A shard that would have to wait is declined.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="shards">The silo's primaries.</param>
/// <param name="layout">Returns the current number of shards and the routing of keyspaces.</param>
/// <param name="meter">Counts the queries.</param>
/// <param name="clock">Returns the current time.</param>
internal sealed class QueryExecutor(
    LocalShards shards, Func<(int ShardCount, KeyspaceRouting Routing)> layout, OperationMeter meter, Func<Instant> clock)
{
    private const int ReplyBytes = 16 << 10;

    /// <summary>Executes a request from a connection.</summary>
    /// <param name="request">An encoded <see cref="SiloQuery"/>.</param>
    /// <param name="mayQuery">The connection's permissions. Without them, all shards are declined, and their batches report the cause.</param>
    /// <param name="arrivedAt">The timestamp of the request's arrival.</param>
    /// <returns>The reply, which the caller must release.</returns>
    /// <exception cref="Formats.Binary.MalformedException">The request is corrupt.</exception>
    public PooledBuffer Execute(ReadOnlySpan<byte> request, ReadExecutor.MayRead mayQuery, long arrivedAt)
    {
        SiloQuery query = SiloQuery.Read(request);
        SiloResult result = mayQuery(Encoding.UTF8.GetBytes(query.Keyspace)) ? Execute(query, arrivedAt) : query.Decline();
        PooledBuffer reply = PooledBuffer.Rent(ReplyBytes);
        result.Write(reply);
        return reply;
    }

    /// <summary>Executes a query whose caller may read and scan its keyspace.</summary>
    public SiloResult Execute(SiloQuery query, long arrivedAt)
    {
        (int shardCount, KeyspaceRouting routing) = layout();
        if (query.ShardCount != shardCount || query.Shards.Count > shardCount
            || !ReadExecutor.IsCurrent(routing, query.RoutingVersion, query.Keyspace)
            || routing.FindBacked(query.Keyspace) is { AllowsScans: false })
        {
            return query.Decline();
        }

        Instant now = clock();
        SiloResult result = SiloQueryRun.Execute(query, new LeasedShards(shards, now), now.UnixMs);
        if (result.Declined.Count < query.Shards.Count)
        {
            BatchTally tally = new(arrivedAt);
            OperationKind kind = query.AsksForStatistics ? OperationKind.Statistics : OperationKind.ReadCommand;
            tally.Add(new BatchTally.Group(meter.TallyOf(query.Keyspace), kind, OperationStatus.Ok, 1));
            meter.Count(tally, BatchStatus.Ok);
        }

        return result;
    }

    private sealed class LeasedShards(LocalShards shards, Instant now) : IQueriedShards
    {
        private ShardCopy? _entered;

        public ShardStore? TryEnter(int shard) =>
            shards.Find(shard)?.Copy is { } copy && LeasedRead.TryEnter(copy, now) ? (_entered = copy).Store : null;

        public void Exit() => _entered!.Gate.Exit();
    }
}
