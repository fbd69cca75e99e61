namespace Grid.Following.Links;

/// <summary>The cluster that stores and runs the links. Implementations are thread-safe.</summary>
internal interface ILinkHost
{
    string LocalSilo { get; }

    /// <summary>The silos that accept new work, in an order on which all silos agree.</summary>
    IReadOnlyList<string> ActiveSilos { get; }

    /// <summary>The keyspace of each Redis database.</summary>
    string[] RedisKeyspaces { get; }

    /// <summary>The file for this silo's <see cref="LinkKeys"/>, or null if it has no data directory.</summary>
    string? KeyFile { get; }

    /// <summary>The links as known to this silo.</summary>
    StoredLinks Current { get; }

    /// <summary>Completes when the links may have changed. Get it before reading them.</summary>
    Task NextChange { get; }

    /// <summary>Loads the links from the metadata store.</summary>
    Task RefreshAsync();

    /// <summary>Changes a link by a compare-and-set, and returns it.</summary>
    /// <param name="name">The link's name.</param>
    /// <param name="change">
    /// Returns the new link, the stored instance for no change, or null to remove it. It gets the links with the version that the change
    /// will have, and is called again after a conflict.
    /// </param>
    Task<FollowLink?> ChangeAsync(string name, Func<StoredLinks, FollowLink?> change);

    /// <summary>Makes every silo that can host a primary load the links, and returns those that did not confirm it.</summary>
    Task<string[]> ReloadEverywhereAsync();

    /// <summary>Counts a keyspace's entries in all shards.</summary>
    Task<long> CountAsync(string keyspace);

    /// <summary>Passes keys to another silo's <see cref="LinkEncryption.Merge"/>. Returns its keys, or null if it didn't respond.</summary>
    Task<byte[][]?> ExchangeKeysAsync(string silo, byte[][] keys);
}

/// <summary>One version of the cluster's links.</summary>
/// <param name="Version">Increases with every change.</param>
/// <param name="Links">The links.</param>
/// <param name="FindObstacle">Returns why a keyspace's settings keep it from following a source, or null.</param>
internal sealed record StoredLinks(long Version, FollowLink[] Links, Func<string, string?> FindObstacle)
{
    public FollowLink? FindLink(string name) => Array.Find(Links, link => link.Name == name);
}
