using System.IO.Pipelines;
using System.Net;
using Grid.Client.Contracts;
using Grid.Client.Routes;
using Microsoft.AspNetCore.Connections;
using Xunit;
using static Grid.Tests.Client.FrontTransportTests;

namespace Grid.Tests.Client;

/// <summary>Tests how calls leave silent silos. As in Orleans, the probes go to the gateways in turn.</summary>
public sealed class GatewayWatchTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly VirtualTime _time = new();
    private readonly GatewayConnections _connections;
    private readonly TaskCompletionSource _call = new();
    private readonly Gateway[] _gateways;
    private readonly GatewayWatch _watch;
    private string[] _silos = ["a", "b"];
    private int _probes;

    public GatewayWatchTests()
    {
        _connections = new GatewayConnections(_time);
        _gateways = [new(_connections, port: 1), new(_connections, port: 2)];
        IFrontGrain front = Played.Of<IFrontGrain>((_, _) => _gateways[_probes++ % _gateways.Length].TryRespond()
            ? new ValueTask<FrontInfo>(new FrontInfo("a", _silos, []))
            : new ValueTask<FrontInfo>(new TaskCompletionSource<FrontInfo>().Task));
        _watch = new GatewayWatch(_connections, () => Played.Of<IGrainFactory>((_, _) => front), _time)
        {
            ReconnectAfter = TimeSpan.FromSeconds(30),
        };
        Array.ForEach(_gateways, static gateway => gateway.TryRespond());
    }

    [Fact]
    public async Task A_frozen_gateway_is_disconnected_and_the_call_fails()
    {
        _gateways[1].IsFrozen = true;
        await Assert.ThrowsAsync<SiloUnavailableException>(() => RunAsync(_watch.WaitAsync(_call.Task), seconds: 3));
        Assert.Equal([false, true], _gateways.Select(static gateway => gateway.IsAborted));
        Assert.True(new Gateway(_connections, port: 2).Running.IsFaulted);
        _time.AdvanceTo(_time.NowMs + (long)GatewayConnections.QuarantineTime.TotalMilliseconds);
        Assert.False(new Gateway(_connections, port: 2).Running.IsCompleted);
    }

    [Fact]
    public async Task A_healthy_gateway_that_the_first_probes_miss_stays_connected()
    {
        Gateway idle = new(_connections, port: 3);
        idle.TryRespond();
        _gateways[1].IsFrozen = true;
        _time.CreateTimer(_ => _gateways[0] = idle, null, TimeSpan.FromMilliseconds(750), Timeout.InfiniteTimeSpan);
        await Assert.ThrowsAsync<SiloUnavailableException>(() => RunAsync(_watch.WaitAsync(_call.Task), seconds: 3));
        Assert.Equal([false, true], _gateways.Select(static gateway => gateway.IsAborted));
    }

    [Fact]
    public async Task A_call_that_was_lost_with_its_connection_fails()
    {
        Task watched = _watch.WaitAsync(_call.Task);
        _gateways[1].Abort();
        await Assert.ThrowsAsync<SiloUnavailableException>(() => RunAsync(watched, seconds: 3));
    }

    [Fact]
    public async Task A_forwarded_call_fails_when_its_silo_has_left_the_cluster()
    {
        _silos = ["a"];
        await Assert.ThrowsAsync<SiloUnavailableException>(() => RunAsync(_watch.WaitAsync(_call.Task, silo: "b"), seconds: 3));
    }

    [Fact]
    public async Task A_slow_call_to_a_healthy_cluster_completes()
    {
        _time.CreateTimer(_ => _call.SetResult(), null, TimeSpan.FromSeconds(19), Timeout.InfiniteTimeSpan);
        await RunAsync(_watch.WaitAsync(_call.Task, silo: "b", maxSilence: TimeSpan.FromSeconds(1)), seconds: 20);
        Assert.DoesNotContain(_gateways, static gateway => gateway.IsAborted);
    }

    [Fact]
    public async Task A_long_poll_causes_no_probes()
    {
        _time.CreateTimer(_ => _call.SetResult(), null, TimeSpan.FromSeconds(2), Timeout.InfiniteTimeSpan);
        await RunAsync(_watch.WaitAsync(_call.Task, holdTime: TimeSpan.FromSeconds(2)), seconds: 3);
        Assert.Equal(0, _probes);
    }

    [Fact]
    public async Task If_all_gateways_are_frozen_they_stay_connected_and_the_call_ends_at_its_limit()
    {
        Array.ForEach(_gateways, static gateway => gateway.IsFrozen = true);
        Task watched = _watch.WaitAsync(_call.Task, maxSilence: TimeSpan.FromSeconds(10));
        SiloUnavailableException error = await Assert.ThrowsAsync<SiloUnavailableException>(() => RunAsync(watched, seconds: 11));
        Assert.Contains("No silo has responded", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(_gateways, static gateway => gateway.IsAborted);
    }

    [Fact]
    public async Task Half_open_connections_to_all_gateways_are_replaced_without_a_quarantine()
    {
        Array.ForEach(_gateways, static gateway => gateway.IsFrozen = true);
        await Assert.ThrowsAsync<SiloUnavailableException>(() => RunAsync(_watch.WaitAsync(_call.Task), seconds: 31));
        Assert.All(_gateways, static gateway => Assert.True(gateway.IsAborted));
        Assert.False(new Gateway(_connections, port: 1).Running.IsCompleted);
    }

    [Fact]
    public async Task Separate_pauses_of_all_gateways_do_not_add_up()
    {
        Task watched = _watch.WaitAsync(_call.Task);
        foreach (bool isFrozen in new[] { true, false, true })
        {
            Array.ForEach(_gateways, gateway => gateway.IsFrozen = isFrozen);
            await RunAsync(Task.CompletedTask, seconds: 25);
        }

        Assert.False(watched.IsCompleted);
        Assert.DoesNotContain(_gateways, static gateway => gateway.IsAborted);
    }

    /// <summary>Advances the clock on a thread without a synchronization context, so that each timer runs its continuations.</summary>
    private async Task RunAsync(Task watched, int seconds)
    {
        await Task.Run(() => _time.AdvanceTo(_time.NowMs + (seconds * 1000)));
        await watched.WaitAsync(Limit);
    }

    private sealed class Gateway : DefaultConnectionContext, IDuplexPipe
    {
        private readonly Pipe _responses = new();
        private readonly TaskCompletionSource _closed = new();

        public Gateway(GatewayConnections connections, int port)
        {
            (Transport, RemoteEndPoint) = (this, new IPEndPoint(IPAddress.Loopback, port));
            Running = connections.RunAsync(this, _ => _closed.Task);
        }

        public Task Running { get; }

        public bool IsFrozen { get; set; }

        public bool IsAborted => _closed.Task.IsCompleted;

        public PipeReader Input => _responses.Reader;

        public PipeWriter Output => throw new NotSupportedException();

        public bool TryRespond()
        {
            if (IsFrozen || IsAborted)
                return false;
            _responses.Writer.WriteAsync(new byte[1]).AsTask().Wait();
            Assert.True(Transport.Input.TryRead(out ReadResult read));
            Transport.Input.AdvanceTo(read.Buffer.End);
            return true;
        }

        public override void Abort(ConnectionAbortedException abortReason) => _closed.SetResult();
    }
}
