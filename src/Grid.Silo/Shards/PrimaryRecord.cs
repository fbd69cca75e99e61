using Grid.Node.Time;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Silo.Metadata;

namespace Grid.Silo.Shards;

/// <summary>
/// Manages the shard record for a local primary: writes the primary's changes and checks that the store still has the record.
/// </summary>
/// <remarks>
/// Valid for one term, on the grain's turns only. The outcome of a write applies only to the term that requested it; a later term reads the
/// record again.
/// </remarks>
/// <param name="primary">The primary.</param>
/// <param name="turns">The grain's turns.</param>
/// <param name="records">The store.</param>
/// <param name="etag">The record's ETag at the start of the term.</param>
/// <param name="reports">Receives store failures.</param>
/// <param name="time">The clock.</param>
internal sealed class PrimaryRecord(
    ShardPrimary primary, IPrimaryTurns turns, ShardRecordStore records, string? etag, PrimaryReports reports, TimeProvider time)
{
    private string? _etag = etag;
    private Task _polling = Task.CompletedTask;
    private long _seenAtMs = time.NowMs;

    /// <summary>
    /// The interval between routine checks of the record, in milliseconds. The reads also keep an evicting store from treating the record
    /// as unused.
    /// </summary>
    internal int PollMs { get; init; } = 10_000;

    /// <summary>Writes a changed record and reports the outcome to the primary on a later turn.</summary>
    public async Task WriteAsync(ShardRecord record)
    {
        RecordWrite write = await records.WriteAsync(record, _etag).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
        _etag = write.Current.ETag;
        RecordOutcome outcome = write.Written ? RecordOutcome.Written : RecordOutcome.Conflict;
        turns.Run(primary, static (primary, result, now) => primary.OnRecordWritten(result.outcome, result.Record, now), (outcome, write.Current.Record));
    }

    /// <summary>Checks the stored record if a check is due. Call this periodically.</summary>
    /// <returns>The latest check, which never faults.</returns>
    public Task PollWhenDueAsync()
    {
        long nowMs = time.NowMs;
        if (_polling.IsCompleted && (nowMs - _seenAtMs >= PollMs || records.LostAtMs > _seenAtMs))
            _polling = InspectAsync(nowMs);
        return _polling;
    }

    /// <summary>
    /// Restores the record if the store has lost it. Skipped while a write is in progress, because the write does this itself.
    /// </summary>
    private async Task InspectAsync(long nowMs)
    {
        try
        {
            if (primary.ProposedRecord is not null)
                return;
            ShardRecord known = primary.Record;
            KeptRecord kept = await records.KeepAsync(known);
            _seenAtMs = nowMs;

            // A write that started in the meantime either has a newer ETag, or will find the restored record and retry.
            if (!ReferenceEquals(primary.Record, known) || primary.ProposedRecord is not null)
                return;
            if (kept.WrittenBack is { } writtenBack)
                _etag = writtenBack.ETag;
            if (kept.Deposes is { } other)
                turns.Run(primary, static (primary, why, _) => primary.StepDown(why), $"Shard {known.Shard} has another primary: {other}.");
        }
        catch (Exception failure)
        {
            reports.LogRecordNotSeen(failure, primary.Record.Shard);
        }
    }
}
