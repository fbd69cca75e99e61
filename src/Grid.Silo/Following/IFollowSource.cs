using Grid.Client.Contracts.Operator;
using Grid.Silo.Keyspaces;

namespace Grid.Silo.Following;

/// <summary>A kind of system that a cluster can follow. Implementations are singleton services, and are called on the thread pool.</summary>
internal interface IFollowSource
{
    /// <summary>The URL schemes that select this kind, in lowercase.</summary>
    IReadOnlyCollection<string> Schemes { get; }

    /// <summary>The options that only say where the source is. A link keeps its positions when they change, as for a new URL.</summary>
    IReadOnlyCollection<string> AddressOptions => [];

    /// <summary>Connects to a source and reports whether and how it can be followed. It changes nothing, and rejects unknown options.</summary>
    /// <param name="link">The link to be created. Its keyspaces and options are as the operator gave them.</param>
    /// <param name="cancellation">Ends the check.</param>
    Task<FollowCheck> CheckAsync(FollowLink link, CancellationToken cancellation);

    /// <summary>Creates the session of one run, without I/O. Every shard has already fenced earlier runs.</summary>
    IFollowSession Open(IFollowTarget target);

    /// <summary>
    /// Prepares the shards for writes, after the promotion is decided and every run is fenced. It is repeated until it succeeds, so it must
    /// be idempotent and must not need the source.
    /// </summary>
    /// <returns>Sentences for the operator.</returns>
    Task<string[]> PreparePromotionAsync(IFollowTarget target, CancellationToken cancellation) => Task.FromResult<string[]>([]);

    /// <summary>
    /// Notifies the former source, after the keyspaces have become writable. It is repeated until it succeeds or an operator stops the link,
    /// and then the link is removed.
    /// </summary>
    Task FinishPromotionAsync(FollowLink link, CancellationToken cancellation) => Task.CompletedTask;
}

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
