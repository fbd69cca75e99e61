using System.Collections.Concurrent;
using Grid.Kubernetes.Tests.ControlPlane;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>The state that all parts of the agent share.</summary>
internal sealed record AgentContext(ApiClient Api, ClusterState State, EventLog Log)
{
    public PodNetwork Network { get; } = new();

    public AccountTokens Tokens { get; } = new(Api, State);

    /// <summary>The latest container of each pod, by namespace and name. It remains after it exits, for its log.</summary>
    public ConcurrentDictionary<(string Namespace, string Pod), Container> Containers { get; } = [];
}
