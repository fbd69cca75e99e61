using System.IO.Pipelines;
using System.Net;
using Grid.Silo.Membership;
using Grid.Silo.Pairs;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Tests.Silo;

/// <summary>In-memory connections between silos. The peer's listener accepts each connection.</summary>
internal sealed class PairPeers : IConnectionFactory
{
    /// <summary>As in Orleans test clusters, the writer runs the reader's continuation inline.</summary>
    private static readonly PipeOptions PipeSettings = new(readerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false);

    private readonly List<ConnectionContext> _taken = [];

    /// <summary>The peer's connection handler.</summary>
    public ConnectionDelegate Port { get; set; } = static _ => throw new IOException("nobody listens");

    /// <summary>The number of connection attempts.</summary>
    public int Tries { get; private set; }

    /// <summary>Creates the connections of the <see cref="FakeSilo"/>.</summary>
    public static PairConnections Connections(IServiceProvider services, IClusterMembershipService members)
    {
        SiloMembership membership = new(members, new FakeSilo());
        SiloConnector connector = new(services, membership, TimeProvider.System);
        return new PairConnections(connector, membership, Lanes.One, TimeProvider.System, NullLogger<PairConnections>.Instance) { ConnectTime = TimeSpan.FromMinutes(2) };
    }

    public ValueTask<ConnectionContext> ConnectAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        Tries++;
        Pipe there = new(PipeSettings), back = new(PipeSettings);
        DefaultConnectionContext near = new("near") { Transport = new Duplex(back.Reader, there.Writer), RemoteEndPoint = endpoint };
        DefaultConnectionContext far = new("far") { Transport = new Duplex(there.Reader, back.Writer), RemoteEndPoint = endpoint };
        lock (_taken)
            _taken.Add(far);
        _ = RunAsync(far);
        return new(near);
    }

    /// <summary>Closes all connections, as a network partition does.</summary>
    public void Cut()
    {
        lock (_taken)
        {
            foreach (ConnectionContext connection in _taken)
            {
                connection.Transport.Output.Complete(new ConnectionResetException("cut"));
                connection.Transport.Input.CancelPendingRead();
            }

            _taken.Clear();
        }
    }

    private async Task RunAsync(ConnectionContext far)
    {
        try
        {
            await Port(far);
        }
        catch (Exception end) when (end is IOException or InvalidOperationException)
        {
            // Complete the output, as the silo's listener does.
        }

        await far.Transport.Output.CompleteAsync();
        await far.Transport.Input.CompleteAsync();
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
