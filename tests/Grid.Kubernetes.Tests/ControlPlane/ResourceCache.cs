using System.Collections.Concurrent;
using k8s.Models;

namespace Grid.Kubernetes.Tests.ControlPlane;

/// <summary>A copy of all objects of one kind, which a watch keeps current. Thread-safe.</summary>
internal sealed class ResourceCache<T>
    where T : class, IMetadata<V1ObjectMeta>
{
    private readonly ConcurrentDictionary<(string? Namespace, string Name), T> _resources = [];

    public ResourceCache(ApiClient api, string collection, BackgroundTasks tasks) => tasks.Start(async stop =>
    {
        await foreach ((bool isDeleted, T resource) in api.WatchAsync<T>(collection, stop))
        {
            if (isDeleted)
                _resources.TryRemove((resource.Namespace(), resource.Name()), out _);
            else
                _resources[(resource.Namespace(), resource.Name())] = resource;
        }
    });

    public IEnumerable<T> All => _resources.Values;

    public IEnumerable<T> In(string @namespace) => All.Where(resource => resource.Namespace() == @namespace);

    /// <summary>Returns an object, or null if it does not exist. The namespace is null for a cluster-wide object.</summary>
    public T? Find(string? @namespace, string name) => _resources.GetValueOrDefault((@namespace, name));
}
