using k8s.Models;

namespace Grid.Kubernetes.Tests.ControlPlane;

internal static class PodExtensions
{
    public static bool IsReady(this V1Pod pod) =>
        pod.Status.Conditions?.Any(static condition => condition is { Type: "Ready", Status: "True" }) == true;

    public static bool IsTerminating(this V1Pod pod) => pod.Metadata.DeletionTimestamp is not null;

    public static string ApiPath(this V1Pod pod) => $"/api/v1/namespaces/{pod.Namespace()}/pods/{pod.Name()}";
}
