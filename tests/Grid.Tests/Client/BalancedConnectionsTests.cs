using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how a client searches for silos behind a load balancer.</summary>
public sealed class BalancedConnectionsTests : IConnector
{
    private readonly VirtualTime _time = new();
    private readonly List<RequestConnection> _opened = [];
    private string[] _choices = [];

    [Fact]
    public void One_connection_to_each_wanted_silo_stays_open()
    {
        _choices = ["a", "a", "stranger", "b"];
        using BalancedConnections connections = new(this, _time);
        connections.EnsureConnected(["a", "b"]);
        Assert.Equal([true, false, false, true], _opened.Select(static connection => connection.IsOpen));

        connections.EnsureConnected(["b"]);
        Assert.Same(connections.Find("b"), Assert.Single(_opened, static connection => connection.IsOpen));
    }

    [Fact]
    public void The_search_backs_off_if_the_load_balancer_always_chooses_one_silo()
    {
        _choices = ["a"];
        using BalancedConnections connections = new(this, _time);
        for (int second = 0; second < 3600; second++)
        {
            connections.EnsureConnected(["a", "b"]);
            _time.AdvanceTo(_time.NowMs + 1000);
        }

        Assert.InRange(_opened.Count, 40, 100);
    }

    Task<RequestConnection?> IConnector.ConnectAsync(FrontInfo front, int lane, CancellationToken cancellation) =>
        Task.FromResult<RequestConnection?>(null);

    Task<RequestConnection?> IConnector.ConnectToAnyAsync(CancellationToken cancellation)
    {
        DuplexPipe pipe = DuplexPipe.CreateInMemory(ScriptedSilo.Inline).Client;
        _opened.Add(new RequestConnection(pipe, new StepQueue(), _time) { Silo = _choices[_opened.Count % _choices.Length] });
        return Task.FromResult<RequestConnection?>(_opened[^1]);
    }
}
