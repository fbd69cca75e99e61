using Grid.Admin.Queues;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Admin;

/// <summary>
/// The cluster state shown on the admin page. To keep it small, shards refer to silos by their index in <see cref="Silos"/>.
/// </summary>
internal sealed record Overview
{
    public required string Cluster { get; init; }

    /// <summary>The name of the silo that served the request.</summary>
    public required string ServedBy { get; init; }

    public required string Version { get; init; }

    public required DateTimeOffset Time { get; init; }

    /// <summary>The desired number of replicas per shard.</summary>
    public required int Replicas { get; init; }

    /// <summary>Whether actions are enabled. Otherwise, the page is read-only.</summary>
    public required bool Actions { get; init; }

    /// <summary>Whether actions require the admin token. Otherwise, the application authorizes them.</summary>
    public required bool ActionsNeedToken { get; init; }

    /// <summary>What the actions can do with stored data.</summary>
    public AdminDataAccess DataAccess { get; init; }

    public required IReadOnlyList<SiloStatus> Silos { get; init; }

    public required IReadOnlyList<ShardView> Shards { get; init; }

    public required IReadOnlyList<KeyspaceReport> Keyspaces { get; init; }

    /// <summary>Whether a keyspace belongs to a queue. Only then does the page ask for the queues' status.</summary>
    public bool HasQueues => QueueName.Among(Keyspaces).Length > 0;

    /// <summary>The keyspaces that have settings.</summary>
    public required IReadOnlyList<LimitedKeyspace> Limited { get; init; }

    /// <summary>The keyspaces that have a backing store.</summary>
    public IReadOnlyList<BackingStoreStatus> BackingStores { get; init; } = [];

    public required IReadOnlyList<string> Warnings { get; init; }

    /// <summary>The entry of <see cref="Warnings"/> that is expected of a single development silo, or null.</summary>
    public string? DevelopmentNote => Lost.Count == 0 ? Warnings.FirstOrDefault(static text => text == ClusterStatus.DevelopmentNote) : null;

    public RebalanceStatus? Rebalance { get; init; }

    /// <summary>The summary of the metadata voters, or null if the cluster does not use embedded clustering.</summary>
    public RecordsLine? Records { get; init; }

    /// <summary>The silos that died recently and have not returned.</summary>
    public required IReadOnlyList<LostSilo> Lost { get; init; }

    /// <summary>The transactions in doubt and the conflicts, without keys. Null if the cluster cannot run transactions yet.</summary>
    public TransactionReport? Transactions { get; init; }

    /// <summary>The hot keys, large keys and busy shards, without the keys' names.</summary>
    public KeyActivity? Activity { get; init; }

    /// <summary>The links by which the cluster follows other systems.</summary>
    public IReadOnlyList<FollowStatus> Links { get; init; } = [];

    /// <summary>Converts a cluster status to shard views.</summary>
    public static IReadOnlyList<ShardView> ViewsOf(ClusterStatus status)
    {
        Dictionary<string, int> places = status.Silos.Select(static (silo, place) => (silo.Address, place)).ToDictionary(static silo => silo.Address, static silo => silo.place);
        return [.. status.Shards.Select(shard => ShardView.Of(shard, places))];
    }
}

/// <summary>A silo that died.</summary>
internal sealed record LostSilo(string Name, string Address, DateTimeOffset Time)
{
    /// <summary>Returns the dead silos for which no live silo has the same name or endpoint.</summary>
    public static IReadOnlyList<LostSilo> Of(EventPage deaths, IReadOnlyList<SiloStatus> live) =>
    [
        .. deaths.Events
            .Where(dead => !live.Any(silo => silo.Name == dead.AboutName || EndpointOf(silo.Address) == EndpointOf(dead.About)))
            .DistinctBy(static dead => dead.AboutName)
            .Select(static dead => new LostSilo(dead.AboutName, dead.About, dead.Time)),
    ];

    private static string EndpointOf(string address) => address.Split('@')[0];
}

/// <summary>A shard as shown on the admin page.</summary>
internal sealed record ShardView
{
    public required int Shard { get; init; }

    public required long Epoch { get; init; }

    /// <summary>The index of the primary's silo, or -1 if there is no primary.</summary>
    public required int Primary { get; init; }

    /// <summary>The size of the in-sync set.</summary>
    public required int InSync { get; init; }

    public required long LogEnd { get; init; }

    public required IReadOnlyList<CopyView> Copies { get; init; }

    public string? Problem { get; init; }

    public static ShardView Of(ShardStatus shard, Dictionary<string, int> places) => new()
    {
        Shard = shard.Shard,
        Epoch = shard.Epoch,
        Primary = shard.Primary is { } primary ? places.GetValueOrDefault(primary, -1) : -1,
        InSync = shard.InSync.Count,
        LogEnd = shard.LogEnd,
        Copies = [.. shard.Copies.Where(copy => places.ContainsKey(copy.Silo)).Select(copy => CopyView.Of(copy, shard, places[copy.Silo]))],
        Problem = shard.Problem,
    };
}

/// <summary>A shard copy as shown on the admin page.</summary>
internal sealed record CopyView
{
    public const string Primary = "primary";
    public const string Online = "online";
    public const string Loading = "loading";
    public const string Waiting = "waiting";
    public const string Behind = "behind";

    /// <summary>The index of the silo.</summary>
    public required int Silo { get; init; }

    /// <summary>One of primary, online (an in-sync replica), loading (receiving a snapshot), waiting (for a snapshot) or behind.</summary>
    public required string Role { get; init; }

    /// <summary>The number of mutations by which the copy is behind.</summary>
    public required long Lag { get; init; }

    public required long Entries { get; init; }

    public required long Bytes { get; init; }

    /// <summary>The number of snapshot entries received so far.</summary>
    public long LoadedEntries { get; init; }

    /// <summary>The number of snapshot bytes received so far, uncompressed.</summary>
    public long LoadedBytes { get; init; }

    /// <summary>The number of snapshot bytes received so far, as transmitted.</summary>
    public long WireBytes { get; init; }

    public bool Faulted { get; init; }

    public static CopyView Of(CopyStatus copy, ShardStatus shard, int place) => new()
    {
        Silo = place,
        Role = RoleOf(copy, shard),
        Lag = copy.IsPrimary ? 0 : Math.Max(0, shard.LogEnd - copy.LogEnd),
        Entries = copy.Entries,
        Bytes = copy.DataBytes,
        LoadedEntries = copy.LoadedEntries,
        LoadedBytes = copy.LoadedRawBytes,
        WireBytes = copy.LoadedWireBytes,
        Faulted = copy.Faulted,
    };

    private static string RoleOf(CopyStatus copy, ShardStatus shard)
    {
        if (copy.IsPrimary)
            return Primary;
        if (copy.State == "Loading" || copy.LoadedRawBytes > 0)
            return Loading;
        if (shard.InSync.Contains(copy.Silo))
            return Online;
        return copy.State == "Empty" || shard.Links.Any(link => link.Silo == copy.Silo && link.Phase is "Waiting" or "Syncing") ? Waiting : Behind;
    }
}
