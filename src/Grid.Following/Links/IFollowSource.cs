using Grid.Client.Contracts.Operator;

namespace Grid.Following.Links;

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
