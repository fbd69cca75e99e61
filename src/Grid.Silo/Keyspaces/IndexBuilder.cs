using Grid.Formats.Queries;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Silo.Resources;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Keyspaces;

/// <summary>
/// Builds the defined indexes in every complete copy on this silo, including replicas, so that they are ready after a failover. It holds a
/// copy's lock for one short slice at a time, and sleeps while no index is defined.
/// </summary>
internal sealed class IndexBuilder(
    ClusterKeyspaces keyspaces,
    CopyHost host,
    IndexTrials trials,
    SiloConditions conditions,
    TimeProvider time,
    ILogger<IndexBuilder> logger) : SiloLoop
{
    private const int SliceEntries = 64;

    /// <summary>The builder works for this long, and then pauses for as long.</summary>
    private static readonly TimeSpan WorkTime = TimeSpan.FromMilliseconds(2);

    /// <summary>How often it checks for new copies and keyspaces.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan StallReportTime = 8 * PollInterval;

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
            if (await trials.DropOversizedAsync(_definitions))
            {
                await Task.Delay(PollInterval, time, stopping);
                continue;
            }

            bool hasMore = BuildForAWhile();
            if (!hasMore && !ReportStall() && !await trials.DropOversizedAsync(_definitions))
                trials.OnBuilt(_definitions);
            await Task.Delay(hasMore ? WorkTime : PollInterval, time, stopping);
        }
    }

    /// <summary>Returns whether an index is incomplete because the memory is full, and reports it.</summary>
    private bool ReportStall()
    {
        bool isFull = host.Pages.Memory.Pressure == MemoryPressure.Full;
        if (!isFull || host.All.Select(FindIncomplete).OfType<string>().FirstOrDefault() is not { } index)
            return false;
        string problem = $"Silo {conditions.SiloName} cannot finish the index {index}, because its memory is full.";
        conditions.Raise(Condition.IndexStalled, subject: "", problem, StallReportTime);
        return true;
    }

    private static string? FindIncomplete(HostedCopy hosted) => hosted.Use(copy => hosted.IsFreed ? null : (
        from keyspace in copy.Store.Keyspaces
        from index in keyspace.Indexes
        where !index.IsReady
        select $"'{index.Definition.Name}' of keyspace '{keyspace.Name}'").FirstOrDefault());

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
