using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Embedding.Pods;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Cluster.Tests.Health;

/// <summary>A silo that the cluster has declared dead fails its liveness check, and its process ends.</summary>
[Collection(Processes.Name)]
public sealed class DeadSiloTests
{
    /// <summary>The number of shards is that of the example application.</summary>
    private static readonly string[] Settings =
        ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=12", "Grid:DrainMs=0", EmbeddedHost.LongTimeout];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>If Orleans aborts such a process, it ends with SIGSEGV on x64, and not at all on Arm64.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_dead_silo_exits_as_process_1_of_a_container(bool isEmbedded)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
            Assert.Skip("This test creates a process namespace, which requires Linux and root.");
        string[] namespaces = ["--pid", "--mount-proc", "--kill-child"];
        string unshare = Tool.Need("unshare");
        using TemporaryDirectory folder = new();
        using IHost first = await EmbeddedHost.StartSiloAsync(Settings);
        string home = folder.Sub("home");
        int[] ports = Ports.Free(3);
        string[] program = isEmbedded
            ? [PodTemplate.Program, $"--urls=http://127.0.0.1:{ports[2]}", $"--ConnectionStrings:grid={SeedOf(first)}"]
            : [GridBinary.Path, "serve", "--http-port", $"{ports[2]}", "--join", SeedOf(first), "--Grid:ShardCount=12"];
        string[] arguments = [.. namespaces, .. program, $"--Silo:SiloPort={ports[0]}", $"--Silo:GatewayPort={ports[1]}"];
        Dictionary<string, string> variables = new() { ["HOME"] = home };
        await using ChildProcess container = ChildProcess.Start(unshare, arguments, home, variables);

        await DeclareOtherSiloDeadAsync(first, () => container.Output + container.Errors);

        Assert.Equal(134, await container.ExitAsync(Until.Limit));
        Assert.Contains("Process terminated. I have been told I am dead", container.Errors, StringComparison.Ordinal);
        await first.StopAsync(Token);
    }

    [Theory]
    [InlineData(false, "the process is ending after a fatal error: I have been told I am dead")]
    [InlineData(true, "the cluster has declared the silo dead")]
    public async Task A_dead_silo_fails_its_liveness_check_while_its_process_runs(bool hasOwnHandler, string reason)
    {
        using IHost first = await EmbeddedHost.StartSiloAsync(Settings);
        IFatalErrorHandler handler = hasOwnHandler ? new NoExit() : new FatalExit(new NoExit(), NullLogger<FatalExit>.Instance);

        // Disposing of the host of a dead silo can hang.
        IHost second = EmbeddedHost.Build(
            builder =>
            {
                builder.Services.AddSingleton(handler);
                builder.AddGrid();
                builder.Services.AddHealthChecks().AddGridLiveness();
            },
            [.. Settings, $"ConnectionStrings:grid={SeedOf(first)}"]);
        await second.StartAsync(Token);
        HealthCheckService checks = second.Services.GetRequiredService<HealthCheckService>();
        HealthReport report = await checks.CheckHealthAsync(Token);
        Assert.Equal(HealthStatus.Healthy, report.Status);

        await DeclareOtherSiloDeadAsync(first, static () => "");

        // The membership shows the death before Orleans calls the handler.
        await Until.AnswersAsync(
            "the check fails with its final reason",
            async () => (report = await checks.CheckHealthAsync(Token)).Status == HealthStatus.Unhealthy
                && report.Entries.Single().Value.Description!.StartsWith(reason, StringComparison.Ordinal),
            () => $"{report.Entries.Single().Value.Description}");
        Assert.Null(first.Services.GetRequiredService<GridHealth>().Hang());
        Task aborted = second.Services.GetRequiredService<ISiloLifecycleSubject>().OnStop(new CancellationToken(canceled: true));
        await Until.OverAsync("the dead silo is aborted", aborted);
        await first.StopAsync(Token);
    }

    private static string SeedOf(IHost silo) => $"127.0.0.1:{EmbeddedHost.EndpointsOf(silo).SiloPort}";

    private static async Task DeclareOtherSiloDeadAsync(IHost silo, Func<string> log)
    {
        SiloMembership membership = silo.Services.GetRequiredService<SiloMembership>();
        await Until.TrueAsync(() => membership.Current.Joined.Count == 2, () => $"the second silo has not joined. {log()}");
        SiloAddress other = SiloAddress.FromParsableString(membership.Current.Joined.Single(address => address != membership.Local));
        await silo.Services.GetRequiredService<IClusterMembershipService>().TryKill(other);
    }

    private sealed class NoExit : IFatalErrorHandler
    {
        public bool IsUnexpected(Exception exception) => true;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null)
        {
        }
    }
}
