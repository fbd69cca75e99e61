using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>A token of a service account, and the <see cref="Stopwatch"/> timestamp of its issue.</summary>
internal sealed record AccountToken(string Text, long IssuedAt);

/// <summary>Requests and rotates the tokens of the pods that mount one.</summary>
internal sealed class AccountTokens(ApiClient api, ClusterState state)
{
    /// <summary>A kubelet rotates a token after 48 minutes, which no scenario would reach.</summary>
    private static readonly TimeSpan RotationPeriod = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, AccountToken> _tokens = [];

    /// <summary>Returns the latest token of a pod, or null if it has none yet.</summary>
    public AccountToken? Find(V1Pod pod) => _tokens.GetValueOrDefault(pod.Uid());

    public async Task SyncAsync()
    {
        foreach (V1Pod pod in state.Pods.All.Where(IsDue))
        {
            if (await api.CreateTokenAsync(pod) is { } text)
                _tokens[pod.Uid()] = new AccountToken(text, Stopwatch.GetTimestamp());
        }
    }

    private bool IsDue(V1Pod pod) => pod.Spec.Volumes?.Any(static volume => volume.Projected is not null) is true
        && (Find(pod) is not { } token || Stopwatch.GetElapsedTime(token.IssuedAt) >= RotationPeriod);
}
