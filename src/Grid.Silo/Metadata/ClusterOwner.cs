using System.Text;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Records;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Metadata;

/// <summary>
/// Checks that the metadata and the members belong to this silo's cluster. Orleans providers key membership by cluster ID and state by
/// service ID, and some use only one of the two, so clusters that share either ID in one store could share shard records or silos.
/// </summary>
internal sealed class ClusterOwner(IServiceProvider services)
{
    private const string ServiceKey = "grid-service";
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private readonly ClusterOptions _own = services.GetRequiredService<IOptions<ClusterOptions>>().Value;

    /// <summary>This silo's configured cluster id.</summary>
    public string ClusterId => _own.ClusterId;

    /// <summary>The setting that separates the records of two clusters. The keys of a shared store don't contain the service ID.</summary>
    private string Separator => services.GetService<SharedStore>() is null
        ? "ServiceId (Silo:ServiceId)"
        : "store name (Clustering:KubernetesName, or the argument of UseKubernetesMetadata)";

    /// <summary>Writes this cluster's service ID and cluster ID into a state.</summary>
    public ClusterState Sign(ClusterState state)
    {
        (state.ServiceId, state.ClusterId) = (_own.ServiceId, _own.ClusterId);
        return state;
    }

    /// <summary>
    /// Returns the reason why the metadata belongs to another cluster, or null if it belongs to this one or has no owner.
    /// </summary>
    public string? WhyForeign(ClusterState state)
    {
        if (state.ClusterId.Length == 0 || (state.ClusterId == _own.ClusterId && state.ServiceId == _own.ServiceId))
            return null;
        if (state.ClusterId == _own.ClusterId)
        {
            return $"Cluster '{state.ClusterId}' was created with the ServiceId '{state.ServiceId}', but this silo has " +
                $"'{_own.ServiceId}'. Set Silo:ServiceId to '{state.ServiceId}', or give another cluster its own store.";
        }

        return $"The shard records of service '{state.ServiceId}' in this store belong to cluster '{state.ClusterId}', but this silo " +
            $"is in cluster '{_own.ClusterId}'. Two clusters cannot share metadata. Give this cluster its own {Separator}, " +
            $"or set its ClusterId (Silo:ClusterId) to '{state.ClusterId}' if it is the same cluster. " +
            "A blue/green deployment keeps its data by keeping the ClusterId; only an application with the Cache profile can change it.";
    }

    /// <summary>
    /// Returns an error if another member uses a different service ID, or null if none does or their versions do not report it.
    /// </summary>
    public async Task<string?> CheckServiceIdAsync()
    {
        // Every silo has this table and serves reads from it. Only the first silo of a development cluster stores metadata in it.
        services.GetRequiredService<DevelopmentTable>().Write(ServiceKey, Encoding.UTF8.GetBytes(_own.ServiceId), 0);
        SiloMembership membership = services.GetRequiredService<SiloMembership>();
        string[] others = [.. membership.Current.Alive.Where(silo => silo != membership.Local)];
        string?[] names = await Task.WhenAll(others.Select(AskAsync));
        int foreign = Array.FindIndex(names, name => name is not null && name != _own.ServiceId);
        return foreign < 0
            ? null
            : $"Silo {SiloAddress.FromParsableString(others[foreign]).Endpoint} of cluster '{_own.ClusterId}' belongs to service '{names[foreign]}', but this silo belongs to '{_own.ServiceId}'. The silos of a cluster share their shard records and need the same ServiceId. Set Silo:ServiceId to '{names[foreign]}' to join that cluster, or give this silo its own ClusterId (Silo:ClusterId).";
    }

    /// <summary>Returns null for a silo that does not respond, because it may be about to be declared dead.</summary>
    private async Task<string?> AskAsync(string silo)
    {
        DevelopmentValue answer = await services.GetRequiredService<IGridSiloServiceClient>().AskAsync(silo, static there => there.ReadDevelopmentAsync(ServiceKey), AnswerTime, static _ => default);
        return answer.Value is { } name ? Encoding.UTF8.GetString(name) : null;
    }
}
