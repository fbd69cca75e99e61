namespace Grid.Replication.Suspension;

/// <summary>The evidence against an unresponsive silo, and the rules for when it justifies a vote to declare the silo dead.</summary>
/// <remarks>
/// A silo that is declared dead terminates its process, so every doubt counts in its favor. In particular, silence counts only for
/// <see cref="QuorumMs"/>: in an outage of the whole network, every silo is silent to every other one, and none writes to the table.
/// </remarks>
internal readonly record struct DeathCase
{
    /// <summary>How long it has left this silo's heartbeats unanswered.</summary>
    public long SilenceMs { get; init; }

    /// <summary>The time since its last heartbeat in the membership table.</summary>
    public long TableSilenceMs { get; init; }

    /// <summary>How long this silo has been able to read the metadata store; see <see cref="QuorumClock"/>.</summary>
    public long QuorumMs { get; init; }

    /// <summary>Whether its process is known to have exited; see <see cref="ExitEvidence"/>.</summary>
    public bool HasExited { get; init; }

    /// <summary>Whether it may be stopped in a debugger.</summary>
    public bool IsDebugged { get; init; }

    /// <summary>Whether the suspensions, as just read from the store, allow this silo to vote against it.</summary>
    public bool IsSuspendedByQuorum { get; init; }

    /// <summary>Returns why a member of the cluster must not vote yet, or null if it may.</summary>
    public string? MemberObjection(SilenceLimits limits)
    {
        if (SilenceObjection(limits) is { } objection)
            return objection;

        // A silo that does not write to the table cannot vote either, so the two sides of a partition cannot eliminate each other.
        return HasExited || IsSuspendedByQuorum || Math.Min(TableSilenceMs, QuorumMs) >= limits.StaleMs
            ? null
            : "it may still write to the membership table, and this silo is not part of a quorum that has suspended it";
    }

    /// <summary>Returns why the silence may still be a pause or a network fault, or null.</summary>
    public string? SilenceObjection(SilenceLimits limits)
    {
        if (IsDebugged && !HasExited)
            return "a debugger is attached to it";
        long limitMs = HasExited ? limits.QuickDeathMs : limits.DeathMs;
        if (SilenceMs < limitMs)
            return $"it has been unresponsive for {SilenceMs} ms of {limitMs} ms";

        // A silo begins to read the store when the silence has reached the limit for a suspension.
        return HasExited || limits.SuspendMs + QuorumMs >= limitMs ? null : RecentQuorum;
    }

    /// <summary>Returns why a silo that has not joined yet, and therefore has only the table to go by, must not vote, or null.</summary>
    /// <param name="limits">The limits.</param>
    /// <param name="hasOtherVoters">Whether another member is running, which knows more than this silo does.</param>
    public string? JoinerObjection(SilenceLimits limits, bool hasOtherVoters)
    {
        if (HasExited)
            return null;
        if (IsDebugged)
            return "it may be stopped in a debugger";
        if (hasOtherVoters)
            return "the running members decide, and this silo has not joined yet";
        if (QuorumMs < limits.DeathMs)
            return RecentQuorum;

        // The last heartbeat in the table may be older than the pause by up to one period, which is less than the stale time.
        long limitMs = limits.DeathMs > limits.QuickDeathMs ? limits.DeathMs + limits.StaleMs : limits.DeathMs;
        return TableSilenceMs < limitMs ? $"its last heartbeat was {TableSilenceMs} ms ago, and it may only be paused" : null;
    }

    private string RecentQuorum => $"this silo has reached the metadata store for only {QuorumMs} ms of that silence";
}
