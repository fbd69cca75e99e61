using k8s.Models;

namespace Grid.Kubernetes.Tests.ControlPlane;

/// <summary>The objects that the agent and the tests watch.</summary>
internal sealed class ClusterState(ApiClient api, BackgroundTasks tasks)
{
    public ResourceCache<V1Pod> Pods { get; } = new(api, "/api/v1/pods", tasks);

    public ResourceCache<V1ConfigMap> ConfigMaps { get; } = new(api, "/api/v1/configmaps", tasks);

    public ResourceCache<V1Secret> Secrets { get; } = new(api, "/api/v1/secrets", tasks);

    public ResourceCache<V1Service> Services { get; } = new(api, "/api/v1/services", tasks);

    public ResourceCache<V1EndpointSlice> EndpointSlices { get; } = new(api, "/apis/discovery.k8s.io/v1/endpointslices", tasks);

    public ResourceCache<V1PersistentVolumeClaim> Claims { get; } = new(api, "/api/v1/persistentvolumeclaims", tasks);

    public ResourceCache<V1PersistentVolume> Volumes { get; } = new(api, "/api/v1/persistentvolumes", tasks);

    public ResourceCache<V1StatefulSet> StatefulSets { get; } = new(api, "/apis/apps/v1/statefulsets", tasks);

    /// <summary>Returns the endpoints that the EndpointSlice controller reports as ready for a service.</summary>
    public IEnumerable<(V1EndpointSlice Slice, V1Endpoint Endpoint)> ReadyEndpoints(V1Service service) =>
        from slice in EndpointSlices.In(service.Namespace())
        where slice.GetLabel("kubernetes.io/service-name") == service.Name()
        from endpoint in slice.Endpoints ?? []
        where endpoint.Conditions?.Ready != false
        select (slice, endpoint);
}
