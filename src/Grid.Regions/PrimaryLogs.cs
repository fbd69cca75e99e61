using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Regions;
using Grid.Replication.Time;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Reads the logs of a silo's primaries. Only a primary that holds its lease answers, so that no deposed one misjudges a cursor.</summary>
internal sealed class PrimaryLogs(CopyHost host, SourceRules rules, TimeProvider time)
{
    private const int MaxAnswerBytes = 2 << 20;

    public static IRegionSiloGrain At(IGrainFactory grains, string silo) => grains.GetGrain<IRegionSiloGrain>(SiloBoundKey.For("primaries", silo));

    /// <summary>Returns the copy's primary if it holds its lease. The caller must hold the copy's lock.</summary>
    public static ShardPrimary? LeaseHolderOf(HostedCopy hosted, Instant now) =>
        !hosted.IsFreed && hosted.Primary is { IsDown: false, OwnsCopy: true } primary && primary.HoldsLease(now) ? primary : null;

    public Task<ShardHead[]> GetHeadsAsync() => Task.FromResult<ShardHead[]>(
    [
        .. host.All.Select(hosted => hosted.Use(copy => LeaseHolderOf(hosted, time.Now) is { } primary
            ? new ShardHead(hosted.Shard, host.Silo, copy.Lineage, primary.Record.Mark, primary.Epoch) { Committed = primary.Committed }
            : null)).OfType<ShardHead>(),
    ]);

    public Task<byte[]> ReadLogsAsync(RoutedKeyspace[] keyspaces, CursorCall[] cursors)
    {
        LogExporter exporter = new(name => Array.Exists(keyspaces, keyspace => keyspace.Name == name));
        PooledBuffer runs = PooledBuffer.Rent(32 << 10);
        try
        {
            // A random start keeps busy shards from starving the others when the answer is full.
            for (int i = 0, start = Random.Shared.Next(cursors.Length); i < cursors.Length && runs.Length < MaxAnswerBytes; i++)
            {
                CursorCall cursor = cursors[(start + i) % cursors.Length];
                if (host.Find(cursor.Shard) is { Primary: not null } hosted)
                    hosted.Use(copy => Read(hosted, copy, exporter, cursor, runs));
            }

            // Checked afterward, so that nothing that was written under other rules is sent.
            return (rules.FindRoutingProblem(keyspaces) ?? rules.FindLinkProblem(keyspaces)) is { } problem
                ? throw new InvalidOperationException(problem)
                : Task.FromResult(runs.Span.ToArray());
        }
        finally
        {
            runs.Release();
        }
    }

    /// <remarks>A primary whose copy has seen a higher epoch steps down, and a takeover chooses an epoch above all that were seen.</remarks>
    public Task SkipEpochsAsync(int shard, long epoch)
    {
        host.Find(shard)?.Use(copy =>
        {
            copy.Observe(epoch - 1, 0);
            return true;
        });
        return Task.CompletedTask;
    }

    private bool Read(HostedCopy hosted, ShardCopy copy, LogExporter exporter, CursorCall cursor, PooledBuffer runs)
    {
        Instant now = time.Now;
        if (LeaseHolderOf(hosted, now) is not { } primary)
            return false;
        exporter.Read(copy, new PrimaryState(primary.Record.Mark, primary.Epoch, primary.Committed, now.ToWall(now.UnixMs)), cursor.ToCursor(), runs);
        return true;
    }
}
