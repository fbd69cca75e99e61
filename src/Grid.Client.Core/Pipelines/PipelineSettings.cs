using Grid.Formats;

namespace Grid.Client.Pipelines;

/// <summary>An immutable copy of the <see cref="GridClientOptions"/> that pipelines use.</summary>
internal sealed record PipelineSettings(
    int BatchesInFlightMax,
    int BatchOperationsMin,
    int BatchOperationsMax,
    int BatchBytesMax,
    int LargeOperationBytes,
    Backoff Backoff,
    int ResendAfterMs)
{
    /// <summary>The interval at which deadlines, backoff delays and resends are checked.</summary>
    public const int TickMs = 15;

    /// <summary>How long to wait for replies from a superseded epoch.</summary>
    public const int SettleMs = 45;

    public static PipelineSettings From(GridClientOptions options) => new(
        options.BatchesInFlightMax,
        options.BatchOperationsMin,
        options.BatchOperationsMax,
        options.BatchBytesMax,
        options.LargeOperationBytes,
        new Backoff(options.RetryDelayMin, options.RetryDelayMax),
        (int)options.ResendAfter.TotalMilliseconds);
}
