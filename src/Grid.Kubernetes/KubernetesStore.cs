using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Storage;

namespace Grid.Kubernetes;

/// <summary>Registers the API server as a silo's metadata store, for applications and for <c>grid serve</c>.</summary>
internal static class KubernetesStore
{
    /// <summary>Adds the membership table and the storage for Grid's records.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="name">A valid prefix for the objects' names.</param>
    /// <param name="storage">The name of the grain storage.</param>
    public static void AddTo(IServiceCollection services, string name, string storage)
    {
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton(static provider => ApiServer.OfPod(provider.GetRequiredService<TimeProvider>()));
        services.AddSingleton(new ObjectNames(name));
        services.AddSingleton<ObjectStore>();
        services.AddSingleton<SharedStore>();
        services.AddSingleton<IMembershipTable, KubernetesMembershipTable>();
        services.AddKeyedSingleton<IGrainStorage, KubernetesRecordStorage>(storage);
    }
}
