namespace Grid.Client.Pipelines;

/// <summary>An immutable copy of the <see cref="GridClientOptions"/> that pipelines use.</summary>
internal sealed record PipelineSettings(
    int BatchesInFlightMax,
    int BatchOperationsMin,
    int BatchOperationsMax,
    int BatchBytesMax,
    int LargeOperationBytes,
    int RetryDelayMinMs,
    int RetryDelayMaxMs,
    int ResendAfterMs)
{
    /// <summary>The interval at which deadlines, backoff delays and resends are checked.</summary>
    public const int TickMs = 15;

    /// <summary>How long to wait for replies from a superseded epoch.</summary>
    public const int SettleMs = 45;

    /// <summary>Returns the backoff delay after the given number of earlier retries.</summary>
    public long RetryDelayMs(int retries) => Math.Min((long)RetryDelayMinMs << Math.Min(retries, 20), RetryDelayMaxMs);

    public static PipelineSettings From(GridClientOptions options) => new(
        options.BatchesInFlightMax,
        options.BatchOperationsMin,
        options.BatchOperationsMax,
        options.BatchBytesMax,
        options.LargeOperationBytes,
        (int)options.RetryDelayMin.TotalMilliseconds,
        (int)options.RetryDelayMax.TotalMilliseconds,
        (int)options.ResendAfter.TotalMilliseconds);
}
