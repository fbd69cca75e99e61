namespace Grid.Client.Pipelines;

/// <summary>The epoch in which a pipeline numbers its batches, and the one in which it is about to renumber them.</summary>
/// <remarks>
/// Epochs are valid for one cluster only. A cluster re-created at the same address has a new lineage with its own epochs. The pipeline's
/// lock guards all state.
/// </remarks>
internal sealed class ShardEpoch
{
    private long _next;
    private long _announcedAtMs;
    private long _lineage;
    private long _previousLineage;
    private long _nextLineage;
    private long _lastSentOperation;

    /// <summary>The epoch, or 0 until the shard has reported one. A batch in epoch 0 only queries the epoch, and is never applied.</summary>
    public long Current { get; private set; }

    /// <summary>Whether the pending batches need new numbers. Nothing is sent until they have them.</summary>
    public bool IsRenumbering => _next != 0;

    /// <summary>Whether the renumbering in progress starts another epoch.</summary>
    public bool IsChanging => _next != Current;

    /// <summary>Returns whether the batch may have been applied.</summary>
    public bool IsOutcomeUnknown(Batch batch) => batch.MayBeApplied || (Current != 0 && (batch.IsUnknown || batch.AttemptsOut > 0));

    /// <summary>Returns whether the shard must check the batch's operations for duplicates.</summary>
    /// <remarks>
    /// A primary that steps down rejects a batch without effect although it may have applied a later one, which the retry must not see.
    /// Only the last batch is therefore sent as a new one after its rejection, which succeeds even if the shard has evicted the session.
    /// </remarks>
    public bool IsRepetition(Batch batch) =>
        batch.Repeats || IsOutcomeUnknown(batch) || (Current != 0 && batch.Sends > 0 && batch.LastOperation < _lastSentOperation);

    /// <summary>Records that a batch is being sent.</summary>
    public void OnSending(Batch batch) => _lastSentOperation = Math.Max(_lastSentOperation, batch.LastOperation);

    /// <summary>Returns whether a new epoch was announced so long ago that replies from the old one are no longer awaited.</summary>
    public bool IsChangeOverdue(long now) => IsChanging && now - _announcedAtMs >= PipelineSettings.SettleMs;

    /// <summary>Begins renumbering in an epoch that the shard has reported. Returns false if the report is outdated.</summary>
    public bool TryBeginChange(long epoch, long lineage, long now)
    {
        if (epoch <= Current && !IsNew(lineage))
            return false;
        _nextLineage = lineage;
        if (_next <= Current)
            _announcedAtMs = now;
        _next = Math.Max(_next, epoch);
        return true;
    }

    /// <summary>Begins renumbering in the current epoch, unless a later one was announced.</summary>
    public void BeginRenumbering() => _next = Math.Max(_next, Current);

    public void EndRenumbering()
    {
        if (IsChanging && _nextLineage != _lineage)
            (_previousLineage, _lineage) = (_lineage, _nextLineage);
        (Current, _next) = (_next, 0);
    }

    /// <summary>
    /// Returns whether a lineage is new to this client, in which case its epoch may be lower than the known one. The previous lineage is
    /// ignored, because a primary deposed by an accepted data loss may still report it.
    /// </summary>
    private bool IsNew(long lineage) => lineage != 0 && _lineage != 0 && lineage != _lineage && lineage != _previousLineage;
}
