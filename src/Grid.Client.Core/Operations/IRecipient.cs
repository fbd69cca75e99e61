namespace Grid.Client.Operations;

/// <summary>What a caller still wants from its command.</summary>
internal enum Interest
{
    /// <summary>It wants the command to run, and waits until the deadline.</summary>
    UntilDeadline,

    /// <summary>It wants the command to run. If the outcome is unknown at the deadline, it keeps waiting for it.</summary>
    UntilResolved,

    /// <summary>The command must not run any more. If it has run, the caller takes the reply until the deadline.</summary>
    Withdrawn,

    /// <summary>The command must not run any more, and no one reads its reply.</summary>
    Gone,
}

/// <summary>The caller of a command whose reply must not be dropped, such as a pop, or of an attempt of a wait.</summary>
/// <remarks>
/// Unlike a cancellation, which abandons a call at once, the loss of interest leaves the call to the pipeline, which knows whether the
/// command may have run.
/// </remarks>
internal interface IRecipient
{
    /// <summary>The current interest. The pipeline polls it under its lock, so it must not block.</summary>
    Interest Interest { get; }
}

/// <summary>A caller that waits until its deadline in any case.</summary>
internal sealed class SteadyRecipient : IRecipient
{
    public static readonly SteadyRecipient Instance = new();

    public Interest Interest => Interest.UntilDeadline;
}
