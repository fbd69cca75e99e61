using Grid.Formats.Operations;
using Grid.Silo.Telemetry;
using Grid.Transport;

namespace Grid.Node.Telemetry;

/// <summary>
/// Merges the tallies of batches that arrived in one read and are answered in one write, and counts them once. Updating the counters and
/// the histogram for each small batch would cost as much as executing it.
/// </summary>
internal sealed class MergedTally : IFlushable
{
    [ThreadStatic]
    private static MergedTally? _current;

    private OperationMeter? _meter;
    private BatchTally _tally;
    private int _batches;
    private int _stripe;

    /// <summary>Counts a successful batch when the thread's <see cref="FlushScope"/> ends.</summary>
    /// <returns>False if the thread has no scope and nothing was counted.</returns>
    public static bool TryAdd(OperationMeter meter, in BatchTally batch, int stripe)
    {
        MergedTally merged = _current ??= new MergedTally();
        if (merged._meter != meter || merged._tally.ArrivedAt != batch.ArrivedAt)
        {
            merged.Flush();
            if (!FlushScope.TryDefer(merged))
                return false;
            (merged._meter, merged._tally, merged._stripe) = (meter, new BatchTally(batch.ArrivedAt), stripe);
        }

        merged._batches++;
        for (int i = 0; i < batch.Count; i++)
            merged._tally.Add(batch[i]);
        return true;
    }

    public void Flush()
    {
        _meter?.Count(_tally, BatchStatus.Ok, _stripe, _batches);
        (_meter, _batches) = (null, 0);
    }
}
