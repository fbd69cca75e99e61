using Grid.Client.Contracts.Operator;

namespace Grid.Following.Links;

/// <summary>One run of a link. The other methods are called only while <see cref="RunAsync"/> runs, and are canceled when it ends.</summary>
internal interface IFollowSession
{
    /// <summary>Resumes or syncs, and then applies changes until it is canceled or fails. It releases its resources before it ends.</summary>
    /// <remarks>After any other exception, a new run starts with backoff. The message appears in status.</remarks>
    /// <exception cref="FollowException">The link cannot continue without an operator.</exception>
    Task RunAsync(CancellationToken cancellation);

    /// <summary>Compares both sides while they change.</summary>
    Task<FollowComparison> VerifyAsync(CancellationToken cancellation);

    /// <summary>Begins a planned promotion, and returns when the source takes no more writes and all of its changes are applied.</summary>
    /// <remarks>If it throws or times out, the link continues, and the implementation undoes what it did to the source.</remarks>
    /// <returns>Sentences for the operator.</returns>
    Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation);
}

/// <summary>An error that a retry cannot fix. It stops the link, and its message says what to do.</summary>
internal sealed class FollowException(string message, Exception? cause = null) : Exception(message, cause);
