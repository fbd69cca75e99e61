using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Grid.Client;
using Grid.Client.Connections;
using Grid.Client.Control;
using Grid.Client.Security;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>
/// Tests how a direct client finds silos and routes. The cluster has the silos "1" and "2", and a port is named after its silo.
/// </summary>
public sealed class DirectTransportTests : IGatewayDialer, IDisposable
{
    private const int ProxyPort = 9;

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);
    private static readonly SiloEntry[] Silos = [new("1", "127.0.0.1:1", "", []), new("2", "127.0.0.1:2", "", [])];

    private readonly ConcurrentQueue<(ScriptedSilo Silo, RequestConnection Connection)> _opened = new();

    /// <summary>Never advances, so that no watchdog closes a connection on a stalled machine.</summary>
    private readonly FakeTimeProvider _frozen = new();
    private DirectTransport? _transport;
    private volatile Func<int, string?> _siloAt = static port => $"{port}";
    private volatile int[] _primaries = [0, 1];
    private int _attempts;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_learns_the_second_silo_and_keeps_it_after_the_first_is_lost()
    {
        await ConnectAsync(port: 1);
        await UntilRoutedAsync("1", "2");

        _siloAt = static port => port == 2 ? "2" : null;
        _primaries = [1, 1];
        foreach ((_, RequestConnection connection) in _opened.ToArray())
            connection.Close(new IOException());

        await UntilRoutedAsync("2", "2");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_that_reports_a_change_or_leaves_causes_a_refresh(bool leaves)
    {
        await ConnectAsync(port: 1);
        await UntilRoutedAsync("1", "2");

        _primaries = [1, 0];
        Action notify = leaves ? _opened.Last().Silo.Leave : _opened.Last().Silo.NotifyRoutesChanged;
        notify();

        await UntilRoutedAsync("2", "1");
    }

    [Fact]
    public async Task Behind_a_load_balancer_one_connection_to_each_silo_stays_open()
    {
        int turn = -1;
        _siloAt = port => port != ProxyPort ? null : Interlocked.Increment(ref turn) < 2 ? "1" : "2";
        await ConnectAsync(ProxyPort);
        await UntilRoutedAsync("1", "2");
        Assert.Equal([true, false, true], _opened.Select(static end => end.Connection.IsOpen));
    }

    [Fact]
    public async Task The_search_backs_off_if_a_port_forward_always_leads_to_one_silo()
    {
        _siloAt = static port => port == ProxyPort ? "1" : null;
        FakeTimeProvider time = new();
        using ConnectionTable table = new(static _ => { });
        SiloSearch search = new(TargetOf(new Seed(Loopback(ProxyPort))), this, table, time, static () => { }, Token);
        await UntilAsync("the client has searched twice", () =>
        {
            search.Step(Describe("1"), Silos);
            time.Advance(TimeSpan.FromMilliseconds(100));
            return _opened.Count > 5;
        });

        int before = _attempts;
        for (int second = 0; second < 3600; second++)
        {
            search.Step(Describe("1"), Silos);
            time.Advance(TimeSpan.FromSeconds(1));
            await UntilAsync("the attempts have ended", () => search.IsIdle);
        }

        Assert.InRange(_attempts - before, 20, 150);
    }

    [Fact]
    public async Task Without_discovery_a_client_leaves_an_address_that_its_name_has_lost()
    {
        int port = 1;
        FakeTimeProvider time = new();
        using ConnectionTable table = new(static _ => { });
        ClusterTarget target = TargetOf() with { Discovery = false, ResolveAsync = () => Task.FromResult<Seed[]>([new(Loopback(port))]) };
        SiloSearch search = new(target, this, table, time, static () => { }, Token);
        foreach (string silo in (string[])["1", "2"])
        {
            await UntilAsync($"only silo {silo} is connected", () =>
            {
                search.Step(Describe(silo), Silos);
                time.Advance(TimeSpan.FromMilliseconds(100));
                return table.OnePerSilo() is [var only] && only.Connection.Silo == silo;
            });
            port++;
        }
    }

    [Fact]
    public async Task A_name_whose_silo_listens_only_on_IPv6_is_reached()
    {
        _siloAt = static port => port == ProxyPort ? null : $"{port}";
        await ConnectAsync(new Seed(Loopback(ProxyPort)), new Seed(new IPEndPoint(IPAddress.IPv6Loopback, 1), IsAlternate: true));
        await UntilRoutedAsync("1", "2");
    }

    [Fact]
    public async Task A_rejected_login_is_reported_until_a_later_one_succeeds()
    {
        _siloAt = static _ => throw new GridAccessDeniedException("wrong password");
        Assert.Equal("wrong password", (await Assert.ThrowsAsync<GridAccessDeniedException>(() => ConnectAsync(port: 1))).Message);

        _siloAt = static port => $"{port}";
        await UntilRoutedAsync("1", "2");
    }

    [Fact]
    public void The_view_of_an_isolated_silo_loses()
    {
        ClusterRoutes isolated = Describe("1");
        ClusterRoutes current = new("2", [Silos[1]], [-1, 0], Lanes: 1, HasQuota: false);
        Assert.Same(current, RouteSurvey.Choose([isolated, current]));
    }

    public void Dispose() => _transport?.Dispose();

    Task<RequestConnection> IGatewayDialer.ConnectToAnyAsync(
        IPEndPoint address, Func<IEnumerable<IPEndPoint>> listed, CancellationToken _) =>
        Task.FromResult(Open(address));

    Task<RequestConnection> IGatewayDialer.ConnectToSiloAsync(IPEndPoint address, string silo, int? lane, CancellationToken _) =>
        Task.FromResult(Open(address));

    private static async Task UntilAsync(string what, Func<bool> isTrue)
    {
        for (long began = Stopwatch.GetTimestamp(); !isTrue(); await Task.Delay(5, Token))
            Assert.True(Stopwatch.GetElapsedTime(began) < Limit, $"Timed out before {what}.");
    }

    private static IPEndPoint Loopback(int port) => new(IPAddress.Loopback, port);

    private static ClusterTarget TargetOf(params Seed[] seeds) =>
        new("grid", new ClusterChoice(required: null, NullLoggerFactory.Instance), () => Task.FromResult(seeds), "the test's addresses");

    private Task ConnectAsync(int port) => ConnectAsync(new Seed(Loopback(port)));

    private async Task ConnectAsync(params Seed[] seeds)
    {
        _transport = new DirectTransport(TargetOf(seeds), this, TimeProvider.System, NullLoggerFactory.Instance);
        await _transport.ConnectAsync(Limit, Token);
    }

    private Task UntilRoutedAsync(params string[] silos) => UntilAsync(
        $"the shards have connections to {string.Join(" and ", silos)}",
        () => silos.Index().All(shard => _transport!.Router.FindConnection(shard.Index)?.Silo == shard.Item));

    private ClusterRoutes Describe(string silo) => new(silo, Silos, _primaries, Lanes: 1, HasQuota: false);

    private RequestConnection Open(IPEndPoint address)
    {
        Interlocked.Increment(ref _attempts);
        string name = _siloAt(address.Port) ?? throw new SocketException((int)SocketError.ConnectionRefused);
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(PipeOptions.Default);
        RequestConnection connection = new(clientEnd, ThreadPoolWorkQueue.Instance, _frozen) { Silo = name };
        ScriptedSilo silo = new(siloEnd, ThreadPoolWorkQueue.Instance, (self, id, _) => self.Answer(id, Grid.Transport.Frames.Frame.Copy(
            [ControlChannel.Success, .. JsonSerializer.SerializeToUtf8Bytes(Describe(name), ControlJson.Default.ClusterRoutes)])));
        _ = silo.RunAsync();
        connection.Start();
        _opened.Enqueue((silo, connection));
        return connection;
    }
}
