using System.Net;
using System.Security.Cryptography;
using Grid.Harness.Processes;
using Grid.Testing;

namespace Grid.Kubernetes.Tests.ControlPlane;

/// <summary>Runs etcd, the API server, the controller manager and the scheduler on the sandbox's loopback interface.</summary>
internal sealed class ControlPlaneProcesses : IAsyncDisposable
{
    /// <summary>The address of the service <c>kubernetes</c>, at which pods reach the API server.</summary>
    public static readonly IPEndPoint ServiceEndpoint = IPEndPoint.Parse("10.96.0.1:443");

    /// <summary>The address at which the API server listens.</summary>
    public static readonly IPEndPoint ServerEndpoint = IPEndPoint.Parse("127.0.0.1:6443");

    private const string Etcd = "http://127.0.0.1:2379";
    private const string Server = "https://127.0.0.1:6443";

    private readonly Stack<LoggedProcess> _processes = [];
    private readonly string _folder = Sandbox.Work("control-plane");
    private readonly string _token = RandomNumberGenerator.GetHexString(32);
    private readonly TestAuthority _authority;

    public ControlPlaneProcesses()
    {
        _authority = new TestAuthority(_folder);
        ServingCertificate = _authority.Issue("localhost", address: ServiceEndpoint.Address);
        Api = new ApiClient(new Uri(Server), _authority.Root, _token);
    }

    public ApiClient Api { get; }

    /// <summary>The path of a file with a certificate for 127.0.0.1 and its key.</summary>
    public string ServingCertificate { get; }

    /// <summary>Starts the processes. A node without a heartbeat for <paramref name="nodeTimeout"/> is marked as not ready.</summary>
    public async Task StartAsync(TimeSpan nodeTimeout)
    {
        string tokens = Path.Combine(_folder, "tokens.csv"), accountKey = _authority.MakeWithoutAuthority("service-accounts");
        await File.WriteAllTextAsync(tokens, $"{_token},admin,admin,system:masters\n");
        await WriteKubeconfigAsync();

        Start("etcd", $"--data-dir={_folder}/etcd", $"--listen-client-urls={Etcd}", $"--advertise-client-urls={Etcd}");
        LoggedProcess server = Start(
            "kube-apiserver", $"--etcd-servers={Etcd}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
            $"--tls-cert-file={ServingCertificate}", $"--tls-private-key-file={ServingCertificate}",
            $"--token-auth-file={tokens}", "--authorization-mode=RBAC", "--service-account-issuer=https://kubernetes.default.svc",
            $"--service-account-key-file={accountKey}", $"--service-account-signing-key-file={accountKey}",
            "--kubelet-preferred-address-types=InternalIP", "--runtime-config=admissionregistration.k8s.io/v1beta1=true",

            // The first gate copies a node's zone to its pods. The last one passes the WebSocket of 'kubectl exec' on to the agent.
            "--feature-gates=PodTopologyLabelsAdmission=true,MutatingAdmissionPolicy=true,TranslateStreamCloseWebsocketRequests=false");
        await Wait.UntilAsync("the API server is ready", () => server.HasExited
            ? throw new InvalidOperationException($"The API server exited:\n{server.LastLines}")
            : Api.CheckReadinessAsync());

        string[] common = [$"--kubeconfig={Sandbox.Kubeconfig}", "--leader-elect=false", "--secure-port=0"];
        Start("kube-scheduler", [.. common]);
        Start("kube-controller-manager",
        [
            .. common, $"--root-ca-file={_authority.Root}", $"--flex-volume-plugin-dir={_folder}/plugins", "--kube-api-qps=100",
            $"--node-monitor-grace-period={nodeTimeout.TotalSeconds}s", "--node-monitor-period=1s", "--pvclaimbinder-sync-period=2s",
        ]);
        await Command.RunAsync("kubectl", "apply", "-f", Repository.PathOf("tests/Grid.Kubernetes.Tests/ControlPlane/cluster.yaml"));
    }

    public async ValueTask DisposeAsync()
    {
        Api.Dispose();
        while (_processes.TryPop(out LoggedProcess? process))
            await process.DisposeAsync();
    }

    private async Task WriteKubeconfigAsync()
    {
        await File.WriteAllTextAsync(Sandbox.Kubeconfig, $$"""
            apiVersion: v1
            kind: Config
            current-context: test
            contexts: [{ name: test, context: { cluster: test, user: admin } }]
            clusters: [{ name: test, cluster: { server: "{{Server}}", certificate-authority: "{{_authority.Root}}" } }]
            users: [{ name: admin, user: { token: "{{_token}}" } }]
            """);
        File.SetUnixFileMode(Sandbox.Kubeconfig, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    private LoggedProcess Start(string program, params string[] arguments)
    {
        _processes.Push(LoggedProcess.Start([program, .. arguments], new StreamWriter(Sandbox.Log($"{program}.log")) { AutoFlush = true }));
        return _processes.Peek();
    }
}
