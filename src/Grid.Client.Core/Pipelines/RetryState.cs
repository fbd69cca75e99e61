using Grid.Client.Operations;

namespace Grid.Client.Pipelines;

/// <summary>How cautiously a pipeline sends: after a failure it pauses, then probes with its oldest batch until that is answered.</summary>
/// <remarks>The pipeline's lock guards all state.</remarks>
internal sealed class RetryState(PipelineSettings settings)
{
    private long _resumeAtMs;

    /// <summary>The number of pauses since the last answered batch.</summary>
    public int Pauses { get; private set; }

    public bool IsPaused => _resumeAtMs != 0;

    /// <summary>Whether only the oldest batch may be sent. A new pipeline probes for the shard's epoch.</summary>
    public bool IsProbing { get; set; } = true;

    /// <summary>Whether the window may have a batch that must be sent again.</summary>
    public bool HasResends { get; set; }

    /// <summary>The latest failure, which calls report when they time out.</summary>
    public Trouble? Trouble { get; set; }

    public bool IsPausedAt(long now) => _resumeAtMs > now;

    /// <summary>Begins a pause with exponential backoff.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="jitter">A random number from 0 to 1.</param>
    public void Pause(long now, double jitter) => _resumeAtMs = now + Math.Max(settings.Backoff.GetDelayMs(++Pauses, jitter), 1);

    /// <summary>Ends a pause that has elapsed.</summary>
    public void Tick(long now)
    {
        if (!IsPaused || IsPausedAt(now))
            return;
        _resumeAtMs = 0;
        HasResends = true;
    }

    /// <summary>Reopens the window, because a batch was answered.</summary>
    public void OnAnswered(bool hasPendingBatches)
    {
        Pauses = 0;
        Trouble = null;
        if (!IsProbing)
            return;
        IsProbing = false;
        HasResends = hasPendingBatches;
    }

    /// <summary>Resumes at full speed, because the pending batches have returned to the queue.</summary>
    public void OnRenumbered() => (_resumeAtMs, IsProbing, HasResends) = (0, false, false);
}
