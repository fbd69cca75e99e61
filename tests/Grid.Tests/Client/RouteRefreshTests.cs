using System.Reflection;
using System.Threading.Channels;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Routes;
using Grid.Testing;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using static Grid.Tests.Client.FrontTransportTests;

namespace Grid.Tests.Client;

/// <summary>Tests when an external client asks the silos for their routes. The cluster has two silos and one shard.</summary>
public sealed class RouteRefreshTests : IConnector, IDisposable
{
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(59);
    private static readonly string[] Silos = ["a", "b"];

    private readonly Dictionary<string, (ScriptedSilo Silo, RequestConnection Connection)> _ends = [];
    private readonly GatewayLossSignal _gateways = new();
    private readonly Channel<(TimeSpan Duration, Action Elapse)> _waits = Channel.CreateUnbounded<(TimeSpan, Action)>();
    private readonly FakeTimeProvider _clock = new();
    private readonly AdjustedTime _time;
    private readonly FrontTransport _transport;
    private string? _unreachable;
    private Action? _whenAsked;
    private bool _missesPolls;
    private int _primary;
    private int _refreshes;

    public RouteRefreshTests()
    {
        _time = new AdjustedTime(_clock) { OnTimer = OnTimer };
        _transport = new FrontTransport(Played.Of<IGrainFactory>(FindGrain), 2, ThreadPoolWorkQueue.Instance, _time, _gateways, this);
    }

    [Fact]
    public async Task A_connected_client_waits_for_a_silo_to_report_a_change()
    {
        await StartQuietAsync();
        _primary = 1;
        Assert.Same(_ends["a"].Connection, _transport.Router.FindConnection(0));

        _ends["b"].Silo.NotifyRoutesChanged();
        Action elapse = await NextWaitAsync(Poll);
        Assert.Same(_ends["b"].Connection, _transport.Router.FindConnection(0));
        elapse();
        await NextWaitAsync(Quiet);
        Assert.Equal(2, _refreshes);
    }

    [Fact]
    public async Task A_change_that_is_reported_during_a_refresh_causes_another()
    {
        await StartQuietAsync();
        _whenAsked = () =>
        {
            _ends["a"].Silo.NotifyRoutesChanged();
            Assert.True(_ends["a"].Connection.RoutesChanged.Wait(TimeSpan.FromMinutes(1)));
        };
        _ends["a"].Silo.NotifyRoutesChanged();
        await UseUntilElapsedAsync(Poll);
        await NextWaitAsync(Quiet);
        await NextWaitAsync(Poll);
        Assert.Equal(3, _refreshes);
    }

    [Theory]
    [InlineData("closed")]
    [InlineData("leaving")]
    [InlineData("gateway lost")]
    [InlineData("timeout")]
    public async Task Other_events_also_end_the_wait(string cause)
    {
        Action elapse = await StartQuietAsync();
        Action happen = cause switch
        {
            "closed" => () => _ends["b"].Connection.Close(new IOException()),
            "leaving" => _ends["b"].Silo.Leave,
            "gateway lost" => () => _gateways.OnCountChanged(null, new GatewayCountChangedEventArgs(1, 2)),
            _ => elapse,
        };
        happen();
        await NextWaitAsync(Poll);
        Assert.Equal(2, _refreshes);
    }

    [Fact]
    public async Task A_client_polls_while_a_silo_has_no_direct_connection()
    {
        _unreachable = "b";
        await _transport.GetAsync();
        for (int i = 0; i < 3; i++)
            await UseUntilElapsedAsync(Poll);
        await NextWaitAsync(Poll);
        Assert.Equal(4, _refreshes);
    }

    [Fact]
    public async Task Connections_are_kept_and_reopened_while_the_polls_get_no_response()
    {
        await StartQuietAsync();
        RequestConnection closed = _ends["a"].Connection;
        RequestConnection healthy = _ends["b"].Connection;
        _missesPolls = true;
        _clock.Advance(Poll);
        closed.Close(new IOException());
        await NextWaitAsync(Poll);
        Assert.True(healthy.IsOpen);
        Assert.True(_transport.Router.FindConnection(0)?.IsOpen);
    }

    public void Dispose() => _transport.Dispose();

    Task<RequestConnection?> IConnector.ConnectToAnyAsync(CancellationToken cancellation) => Task.FromResult<RequestConnection?>(null);

    Task<RequestConnection?> IConnector.ConnectAsync(FrontInfo front, int lane, CancellationToken cancellation)
    {
        if (front.Silo == _unreachable)
            return Task.FromResult<RequestConnection?>(null);
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        RequestConnection connection = new(clientEnd, ThreadPoolWorkQueue.Instance, _time);
        _ends[front.Silo] = (new ScriptedSilo(siloEnd, ThreadPoolWorkQueue.Instance, static (_, _, _) => { }), connection);
        connection.Start();
        return Task.FromResult<RequestConnection?>(connection);
    }

    /// <summary>Hands each wait of the refresh loop to the test. No other timer fires.</summary>
    private void OnTimer(TimeSpan duration, Action elapse)
    {
        if (duration == Poll || duration == Quiet)
            _waits.Writer.TryWrite((duration, elapse));
    }

    /// <summary>Checks the duration of the next wait, and returns the action that lets it elapse.</summary>
    private async Task<Action> NextWaitAsync(TimeSpan expected)
    {
        (TimeSpan duration, Action elapse) = await _waits.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(expected, duration);
        return elapse;
    }

    /// <returns>The action that ends the wait for a report with a timeout.</returns>
    private async Task<Action> StartQuietAsync()
    {
        await _transport.GetAsync();
        await UseUntilElapsedAsync(Poll);
        return await NextWaitAsync(Quiet);
    }

    private async Task UseUntilElapsedAsync(TimeSpan wait)
    {
        Action elapse = await NextWaitAsync(wait);
        _transport.Router.FindConnection(0);
        elapse();
    }

    private object? FindGrain(MethodInfo call, object?[] arguments)
    {
        if (call.ReturnType == typeof(IGridManagementGrain))
        {
            ClusterInfo info = new(1, 1, 1, "test");
            return Played.Of<IGridManagementGrain>((_, _) => new ValueTask<ClusterInfo>(info));
        }

        return call.ReturnType == typeof(IFrontGrain) ? Played.Of<IFrontGrain>((_, _) => new ValueTask<FrontInfo>(Describe((long)arguments[0]!))) : null;
    }

    private FrontInfo Describe(long key)
    {
        if (_missesPolls)
            throw new TimeoutException();
        _refreshes += key == 0 ? 1 : 0;
        Interlocked.Exchange(ref _whenAsked, null)?.Invoke();
        return new FrontInfo(Silos[key % Silos.Length], Silos, [_primary]) { BundleAddress = "127.0.0.1:30000" };
    }
}
