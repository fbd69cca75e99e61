using Grid.Formats.Queries;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Keyspaces;

/// <summary>
/// Builds the defined indexes in every complete copy on this silo, including replicas, so that they are ready after a failover. It holds a
/// copy's lock for one short slice at a time, and sleeps while no index is defined.
/// </summary>
internal sealed class IndexBuilder(ClusterKeyspaces keyspaces, CopyHost host, TimeProvider time, ILogger<IndexBuilder> logger) : SiloLoop
{
    private const int SliceEntries = 64;

    /// <summary>The builder works for this long, and then pauses for as long.</summary>
    private static readonly TimeSpan WorkTime = TimeSpan.FromMilliseconds(2);

    /// <summary>How often it checks for new copies and keyspaces.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private Dictionary<string, IndexDefinition[]> _definitions = [];

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            if (_definitions.Count == 0)
                _definitions = await keyspaces.IndexChanges.ReadAsync(stopping);
            else if (keyspaces.IndexChanges.TryRead(out Dictionary<string, IndexDefinition[]>? changed))
                _definitions = changed;
            await Task.Delay(BuildForAWhile() ? WorkTime : PollInterval, time, stopping);
        }
    }

    /// <returns>Whether there is more to build.</returns>
    private bool BuildForAWhile()
    {
        long start = time.GetTimestamp();
        bool hasSkipped = false;
        foreach (HostedCopy hosted in host.All)
        {
            // Without definitions there is nothing to build, so one pass drops the indexes of all copies.
            while (hosted.Use(copy => !hosted.IsFreed && BuildSlice(copy)))
            {
                if (time.GetElapsedTime(start) >= WorkTime)
                    return true;
            }
        }

        return hasSkipped;

        // Indexes share their tree nodes with the drafts of an open call.
        bool BuildSlice(ShardCopy copy)
        {
            hasSkipped |= copy.HasOpenCall;
            return !copy.HasOpenCall && copy.State == CopyState.Complete && copy.Store.UpdateIndexes(_definitions, SliceEntries);
        }
    }
}
