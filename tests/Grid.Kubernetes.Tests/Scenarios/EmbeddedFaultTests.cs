using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Grid.Kubernetes.Tests.Agent;
using Grid.Kubernetes.Tests.ControlPlane;
using Grid.Kubernetes.Tests.Measurement;
using k8s.Models;
using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

/// <summary>Faults that the example application's cache must survive without an operator, and without serving on two sides.</summary>
public sealed partial class EmbeddedFaultTests(Installation installation) : CartsScenario(installation)
{
    /// <summary>Enough keys to use every shard.</summary>
    private const int ProbeKeys = 64;

    private static readonly TimeSpan MaxRecovery = TimeSpan.FromMinutes(1);

    /// <summary>Long enough for one side to declare the other dead, and to restart its shards.</summary>
    private static readonly TimeSpan FaultTime = TimeSpan.FromSeconds(45);

    private static IPAddress ApiAddress => ControlPlaneProcesses.ServiceEndpoint.Address;

    private Container[] Running => [.. Cluster.RunningIn(Namespace)];

    [Fact]
    public async Task Lose_nodes_whose_pods_stay_terminating()
    {
        await DeployAsync(() => ScheduleOnAsync(0));
        await ScheduleOnAsync(1);
        await Shell.RunAsync($"{Kubectl} delete pod {Pods[0].Name()}");
        await WaitForPodsAsync(3);
        await WithPaymentsAsync(async () =>
        {
            await LoseAsync(Cluster.Nodes[0], 2, "Lose a node with two of three pods");
            await ScheduleOnAsync(2);
            await LoseAsync(Cluster.Nodes[1], 3, "Lose a node with all pods");
        });
        Assert.Equal(5, Cluster.State.Pods.In(Namespace).Count(static pod => pod.IsTerminating()));

        Task ScheduleOnAsync(int node) =>
            Shell.RunAsync("kubectl cordon $(kubectl get nodes -o name)", $"kubectl uncordon {Cluster.Nodes[node].Name}");

        async Task LoseAsync(TestNode node, int pods, string fault)
        {
            Assert.Equal(pods, Pods.Count(pod => pod.Spec.NodeName == node.Name));
            await node.PowerOffAsync();
            await RecoverAsync(fault, 3);
        }
    }

    [Fact]
    public async Task Partition_pods_that_have_sidecars()
    {
        try
        {
            await DeployAsync(() => Task.FromResult(Cluster.Network.AddsSidecars = true));
            await Shell.RunAsync($"{Kubectl} scale deployment/carts --replicas 4");
            await WaitForPodsAsync(4);
            await WithPaymentsAsync(async () =>
            {
                await PartitionAsync("Partition into halves that both reach the API server", []);
                await PartitionAsync("Cut half of the pods off, also from the API server", [$"{ApiAddress}"]);
            });
        }
        finally
        {
            // The pods must not outlive their sidecars.
            await Installation.ResetAsync();
            await Cluster.Network.RemoveSidecarsAsync();
        }
    }

    [Fact]
    public async Task Outages_of_DNS_and_of_the_API_server()
    {
        await DeployAsync();
        await MeasureIdleRequestsAsync();
        await WithPaymentsAsync(async () =>
        {
            await WhileWritingAsync(() => WithoutApiServerAsync("drop", static () => Task.Delay(FaultTime, Token)));
            await RecoverAsync("The API server is silent", 3);
            await WhileWritingAsync(ThrottleAsync);
            await RecoverAsync("The API server throttles every request", 3);
            await WhileWritingAsync(RevokeTokensAsync);
            await WithoutApiServerAsync("reject with tcp reset", () =>
            {
                Running[0].Crash();
                return Task.Delay(FaultTime, Token);
            });
            await RecoverAsync("A container crashes while the API server refuses connections", 3);

            // This comes last, because a new pod starts a rebalance, and a shard that is being handed over needs the API server.
            await WhileWritingAsync(ReplacePodWithoutDnsAsync);
            await RecoverAsync("DNS is down while a pod is replaced", 3);
        });
    }

    /// <summary>Cuts the pods off from the API server. The control plane and the agent use another address.</summary>
    private static async Task WithoutApiServerAsync(string verdict, Func<Task> outage)
    {
        await Command.RunAsync("nft", $$"""
            table ip outage {
                chain incoming {
                    type filter hook input priority 0
                    ip daddr {{ApiAddress}} ip protocol tcp {{verdict}}
                }
            }
            """);
        try
        {
            await outage();
        }
        finally
        {
            await Command.RunAsync("nft", "delete table ip outage");
        }
    }

    private static bool HasLogged(Container pod, string text) => File.ReadAllText(pod.LogFile).Contains(text, StringComparison.Ordinal);

    private static async Task<bool> ServesAsync(Container pod)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(3));
        try
        {
            (await Http.GetAsync($"http://{pod.Address}:8080/ready", timeout.Token)).EnsureSuccessStatusCode().Dispose();
            HttpResponseMessage[] responses = await Task.WhenAll(Enumerable.Range(0, ProbeKeys)
                .Select(key => Http.PutAsync($"http://{pod.Address}:8080/carts/probe-{key}/product", null, timeout.Token)));
            return Array.TrueForAll(responses, static response => response.StatusCode == HttpStatusCode.OK);
        }
        catch (Exception failure) when (failure is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }

    [GeneratedRegex("""apiserver_request_total\{.*resource="(configmaps|secrets)".*verb="(GET|PATCH|POST)".* (?<count>\d+)""")]
    private static partial Regex RequestCounter();

    private async Task WithPaymentsAsync(Func<Task> faults)
    {
        await using PaymentLoad load = new(() => Running, Cluster.Log);
        await Wait.UntilAsync("locks are granted", () => load.Grants > 0);
        await faults();
        Cluster.Log.Write($"{load.Grants} locks were granted");
        Assert.Empty(load.FindViolations().Take(10));
    }

    /// <summary>Waits until all pods serve every shard. Each has a minute from the end of the fault, or from its later creation.</summary>
    private async Task RecoverAsync(string fault, int pods)
    {
        DateTime ended = DateTime.UtcNow;
        Dictionary<Container, TimeSpan> served = [];
        await Wait.UntilAsync($"{pods} pods serve", async () =>
        {
            await Task.WhenAll(Running.Except(served.Keys).ToArray().Select(CheckAsync));
            int serving = Running.Count(served.ContainsKey);
            return serving == pods ? null : $"{serving} do.";
        });
        TimeSpan longest = served.Values.Max();
        Report($"{fault}: every pod served within {longest.TotalSeconds:0} s");
        if (longest > MaxRecovery)
            Cluster.Log.AddProblem($"{fault}: a pod served only after {longest.TotalSeconds:0} s.");
        await WaitForPodsAsync(pods);

        async Task CheckAsync(Container pod)
        {
            if (!await ServesAsync(pod))
                return;
            DateTime created = Pods.Single(stored => stored.Status.PodIP == pod.Address).CreationTimestamp()!.Value;
            lock (served)
                served[pod] = DateTime.UtcNow - (created > ended ? created : ended);
        }
    }

    /// <summary>Isolates two pods on different nodes, so that some shards have all of their copies there.</summary>
    private async Task PartitionAsync(string fault, string[] alsoBlocked)
    {
        string[] far = [.. Pods.DistinctBy(static pod => pod.Spec.NodeName).Take(2).Select(static pod => pod.Status.PodIP)];
        string blocked = string.Join(", ", Running.Select(static pod => pod.Address).Except(far).Concat(alsoBlocked));
        Container[] before = Running;
        Array.ForEach(before, static pod => pod.AllowExit());
        await FilterAsync($$"""
            table ip isolation {
                chain incoming { type filter hook input priority 0; iifname lo accept; ip saddr { {{blocked}} } drop; }
                chain outgoing { type filter hook output priority 0; ip daddr { {{blocked}} } drop; }
            }
            """);

        // The successor of a dead silo can't join during the partition either, so it is declared dead too.
        for (long began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < FaultTime;)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Token);
            Array.ForEach(Running, static pod => pod.AllowExit());
        }

        await Wait.UntilAsync("exactly one half serves", async () =>
        {
            int serving = (await Task.WhenAll(Running.Select(ServesAsync))).Count(static serves => serves);
            return serving == far.Length ? null : $"{serving} pods do.";
        });
        await FilterAsync("delete table ip isolation");
        await RecoverAsync(fault, before.Length);

        Task FilterAsync(string rules) => Task.WhenAll(far.Select(pod => Cluster.Network.LinkOf(pod).FilterAsync(rules)));
    }

    private async Task ReplacePodWithoutDnsAsync()
    {
        await Cluster.Dns.DisposeAsync();
        try
        {
            await Shell.RunAsync($"{Kubectl} delete pod {Pods[0].Name()}");
            await WaitForPodsAsync(3);
        }
        finally
        {
            Cluster.Dns.Start();
        }
    }

    private async Task ThrottleAsync()
    {
        string flowControl = Repository.PathOf("tests/Grid.Kubernetes.Tests/Scenarios/throttle.yaml");
        await Shell.RunAsync($"kubectl apply -f {flowControl}");
        await Task.Delay(FaultTime, Token);
        await Shell.RunAsync($"kubectl delete -f {flowControl}");
        Assert.Contains(Running, static pod => HasLogged(pod, "the API server is throttling requests"));
    }

    /// <summary>A new service account invalidates the tokens of the old one. The same processes must continue with new tokens.</summary>
    private async Task RevokeTokensAsync()
    {
        Container[] before = Running;
        await Shell.RunAsync($"{Kubectl} delete serviceaccount carts", $"{Kubectl} create serviceaccount carts");
        await Wait.UntilAsync("a token is rejected", () => before.Any(static pod => HasLogged(pod, "401 Unauthorized")));
        KeyValuePair<string, byte[]>[] rejected = Heartbeats();
        Assert.Equal(before.Length, rejected.Length);
        await Wait.UntilAsync(
            "every pod writes a heartbeat", () => Heartbeats().All(now => !rejected.Any(then => then.Value.SequenceEqual(now.Value))));
        Assert.Equal(before.ToHashSet(), Running.ToHashSet());

        KeyValuePair<string, byte[]>[] Heartbeats() =>
        [
            .. Cluster.State.ConfigMaps.Find(Namespace, "carts.members.grid")!.BinaryData
                .Where(static entry => entry.Key.StartsWith("heartbeat.", StringComparison.Ordinal)),
        ];
    }

    private async Task MeasureIdleRequestsAsync()
    {
        // The pods first balance their shards.
        await Task.Delay(FaultTime, Token);
        long before = await CountAsync();
        await Task.Delay(FaultTime, Token);
        double rate = (await CountAsync() - before) / FaultTime.TotalSeconds / Running.Length;
        Report($"An idle pod sends {rate:0.0} requests/s to the API server");
        Assert.InRange(rate, 0.2, 1.5);

        static async Task<long> CountAsync() => RequestCounter().Matches(await Command.RunAsync("kubectl", "get", "--raw", "/metrics"))
            .Sum(static counter => long.Parse(counter.Groups["count"].Value, CultureInfo.InvariantCulture));
    }

    private void Report(string result)
    {
        Cluster.Log.Write(result);
        TestContext.Current.SendDiagnosticMessage(result);
    }
}
