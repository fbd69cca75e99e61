using System.Net.Sockets;
using System.Text;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests <c>grid serve</c> as a Unix service: its signals, and its notifications to a stand-in for systemd.</summary>
[Collection(FewProcesses.Name)]
public sealed class ServiceTests : IDisposable
{
    private readonly TemporaryDirectory _home = new();
    private readonly Socket _systemd = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
    private readonly int[] _ports = Ports.Free(3);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _systemd.Dispose();
        _home.Dispose();
    }

    [Fact]
    public async Task A_silo_reports_readiness_reloads_on_SIGHUP_and_ignores_the_user_signals()
    {
        await using ChildProcess silo = Start(Path.Combine(_home.Sub("run"), "notify"), seedPort: _ports[0]);
        await ReceiveUntilAsync("READY=1");

        silo.Signal("USR1");
        silo.Signal("USR2");
        silo.Signal("HUP");
        await Until.TrueAsync(() => silo.HasExited || LogOf(silo).Contains("applied the Grid section"), () => LogOf(silo));
        Assert.False(silo.HasExited, LogOf(silo));

        silo.Signal("QUIT");
        await ReceiveUntilAsync("STOPPING=1");
        Assert.True(await silo.ExitAsync(Until.Limit) == 0, LogOf(silo));
    }

    [Fact]
    public async Task A_silo_that_waits_for_its_cluster_is_not_ready_and_stops_without_a_failure()
    {
        await using ChildProcess silo = Start($"@grid-{Guid.NewGuid():N}", seedPort: _ports[2]);
        Assert.DoesNotContain("READY=1", await ReceiveUntilAsync("bootstraps it on startup"));
        silo.Terminate();
        Assert.True(await silo.ExitAsync(Until.Limit) == 0, LogOf(silo));
    }

    private static string LogOf(ChildProcess silo) => silo.Output + silo.Errors;

    private ChildProcess Start(string socket, int seedPort)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "systemd runs only on Linux.");
        _systemd.Bind(new UnixDomainSocketEndPoint(socket.Replace('@', '\0')));
        string folder = _home.Sub("silo");
        File.WriteAllText(Path.Combine(folder, "silo.json"), """{ "Grid": { "ShardCount": 2 }, "Silo": { "HttpPort": 0 } }""");
        string[] serve = ["serve", "--join", $"127.0.0.1:{seedPort}", "--silo-port", $"{_ports[0]}", "--gateway-port", $"{_ports[1]}"];

        // Under nohup, the silo would inherit an ignored SIGHUP.
        return ChildProcess.Start("env", ["--default-signal=HUP", $"NOTIFY_SOCKET={socket}", GridBinary.Path, .. serve], folder);
    }

    /// <summary>Returns the notifications up to the first that contains a text.</summary>
    private async Task<string> ReceiveUntilAsync(string expected)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(Token);
        timeout.CancelAfter(Until.Limit);
        byte[] buffer = new byte[4096];
        string received = "";
        while (!received.Contains(expected))
            received += Encoding.UTF8.GetString(buffer, 0, await _systemd.ReceiveAsync(buffer, timeout.Token));
        return received;
    }
}
