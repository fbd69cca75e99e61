namespace Grid.Resp.Tracking;

/// <summary>Reports the keys of one keyspace that change, and can prove that no report is outstanding. Thread-safe.</summary>
internal interface IKeyFeed : IDisposable
{
    /// <summary>Completes when all later changes will be reported. It fails if a shard does not respond.</summary>
    Task Started { get; }

    /// <summary>Reports every change that has taken effect in some shards before this call. The feed must have started.</summary>
    /// <param name="shards">The shards, or null for all.</param>
    /// <returns>False if a shard did not respond in time. Its changes are then reported later.</returns>
    Task<bool> CatchUpAsync(IReadOnlyCollection<int>? shards);
}

/// <summary>Receives the changes of an <see cref="IKeyFeed"/>, in order for each shard. Its methods must not block.</summary>
internal interface IKeyFeedListener
{
    /// <summary>Handles the change of a key by the mutation with a version.</summary>
    void OnChange(ReadOnlySpan<byte> key, int shard, ulong version);

    /// <summary>Called when any key may have changed: after a clear or missed changes, and periodically while a shard is silent.</summary>
    void OnGap();

    /// <summary>Called when the feed cannot continue.</summary>
    void OnFailed();
}
