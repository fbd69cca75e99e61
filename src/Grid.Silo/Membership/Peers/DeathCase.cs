namespace Grid.Silo.Membership.Peers;

/// <summary>The evidence against an unresponsive silo, and the rules for when it justifies a vote to declare the silo dead.</summary>
/// <remarks>A silo that is declared dead terminates its process, so every doubt counts in its favor.</remarks>
internal readonly record struct DeathCase
{
    /// <summary>How long it has left this silo's heartbeats unanswered.</summary>
    public long SilenceMs { get; init; }

    /// <summary>The time since its last heartbeat in the membership table.</summary>
    public long TableSilenceMs { get; init; }

    /// <summary>Whether its port refuses connections, which a paused process does not do.</summary>
    public bool RefusesConnections { get; init; }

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
        return IsSuspendedByQuorum || TableSilenceMs >= limits.StaleMs
            ? null
            : "it still writes to the membership table, and this silo is not part of a quorum that has suspended it";
    }

    /// <summary>Returns why the silence may still be a pause, or null.</summary>
    public string? SilenceObjection(SilenceLimits limits)
    {
        if (IsDebugged && !RefusesConnections)
            return "a debugger is attached to it";
        long limitMs = RefusesConnections ? limits.QuickDeathMs : limits.DeathMs;
        return SilenceMs < limitMs ? $"it has been unresponsive for {SilenceMs} ms of {limitMs} ms" : null;
    }

    /// <summary>Returns why a silo that has not joined yet, and therefore has only the table to go by, must not vote, or null.</summary>
    /// <param name="limits">The limits.</param>
    /// <param name="hasOtherVoters">Whether another member is running, which knows more than this silo does.</param>
    public string? JoinerObjection(SilenceLimits limits, bool hasOtherVoters)
    {
        if (RefusesConnections)
            return null;
        if (IsDebugged)
            return "it may be stopped in a debugger";
        if (hasOtherVoters)
            return "the running members decide, and this silo has not joined yet";

        // The last heartbeat in the table may be older than the pause by up to one period, which is less than the stale time.
        long limitMs = limits.DeathMs > limits.QuickDeathMs ? limits.DeathMs + limits.StaleMs : limits.DeathMs;
        return TableSilenceMs < limitMs ? $"its last heartbeat was {TableSilenceMs} ms ago, and it may only be paused" : null;
    }
}
