using Grid.Client.Contracts;
using Grid.Following.Links;
using Grid.Silo.Following;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using FollowLink = Grid.Following.Links.FollowLink;
using StoredLink = Grid.Silo.Keyspaces.FollowLink;

namespace Grid.Silo.Features;

/// <summary>Keeps the links with the keyspace settings in the metadata store, and reaches the other silos for them.</summary>
internal sealed class LinkHost(
    ClusterKeyspaces keyspaces,
    IRoutingParticipants cluster,
    SiloMembership membership,
    GridSettings settings,
    IGrainFactory grains,
    TimeProvider time) : ILinkHost
{
    private static readonly TimeSpan ExchangeTimeout = TimeSpan.FromSeconds(3);

    public string LocalSilo => membership.Local;

    public IReadOnlyList<string> ActiveSilos => membership.Current.Active;

    public string[] RedisKeyspaces => settings.Current.RespKeyspaces;

    public string? KeyFile => settings.Current.FolderOf(SiloAddress.FromParsableString(LocalSilo).Endpoint, "link-keys");

    public StoredLinks Current => LinksOf(keyspaces.State);

    public Task NextChange => keyspaces.NextLoad;

    public static FollowLink FromStored(StoredLink link) => new()
    {
        Name = link.Name,
        Token = link.Token,
        Source = link.Source,
        Keyspaces = link.Keyspaces,
        Options = link.Options,
        Secrets = link.Secrets,
        Phase = link.Phase,
        IsComplete = link.IsComplete,
        Run = link.Run,
        SourceState = link.SourceState,
        Error = link.Error,
        IsForced = link.IsForced,
        Silo = link.Silo,
        IsRepairing = link.IsRepairing,
        SyncNumber = link.SyncNumber,
        RequestId = link.RequestId,
    };

    public static StoredLink ToStored(FollowLink link) => new()
    {
        Name = link.Name,
        Token = link.Token,
        Source = link.Source,
        Keyspaces = link.Keyspaces,
        Options = link.Options,
        Secrets = link.Secrets,
        Phase = link.Phase,
        IsComplete = link.IsComplete,
        Run = link.Run,
        SourceState = link.SourceState,
        Error = link.Error,
        IsForced = link.IsForced,
        Silo = link.Silo,
        IsRepairing = link.IsRepairing,
        SyncNumber = link.SyncNumber,
        RequestId = link.RequestId,
    };

    public Task RefreshAsync() => keyspaces.InspectAsync();

    public async Task<FollowLink?> ChangeAsync(string name, Func<StoredLinks, FollowLink?> change)
    {
        StoredLink? changed = await keyspaces.ChangeLinkAsync(name, state =>
        {
            StoredLinks links = LinksOf(state);
            FollowLink? next = change(links);
            if (ReferenceEquals(next, links.FindLink(name)))
                return state.FindLink(name);
            return next is null ? null : ToStored(next);
        }).ConfigureAwait(false);
        return changed is null ? null : FromStored(changed);
    }

    public Task<string[]> ReloadEverywhereAsync() => cluster.ReloadEverywhereAsync();

    public Task<long> CountAsync(string keyspace) => cluster.CountAsync(keyspace);

    public async Task<byte[][]?> ExchangeKeysAsync(string silo, byte[][] keys)
    {
        try
        {
            ILinkKeysGrain other = grains.GetGrain<ILinkKeysGrain>(SiloBoundKey.For("link-keys", silo));
            return await other.ExchangeAsync(keys).WaitAsync(ExchangeTimeout, time).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or ArgumentException)
        {
            return null;
        }
    }

    private static StoredLinks LinksOf(KeyspacesState state) =>
        new(state.Version, [.. state.Links?.Select(FromStored) ?? []], keyspace => FindObstacle(state.Routing, keyspace));

    private static string? FindObstacle(RoutingState? routing, string keyspace)
    {
        if (routing?.Frozen.Contains(keyspace) is true)
            return $"Keyspace '{keyspace}' is changing its routing. Try again.";
        if (routing?.HasStore(keyspace) is true)
            return $"Keyspace '{keyspace}' has a backing store, so it cannot follow another system.";
        return null;
    }
}
