using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Formats.Buffers;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Tests.Consensus;

/// <summary>A silo's metadata node that answers on a loopback port. The port stays reserved when the node is restarted.</summary>
internal sealed class ListeningNode : IAsyncDisposable
{
    /// <summary>Long enough never to expire on a busy machine.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private readonly TcpListener _port;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _accepting;
    private volatile RegisterNode? _node;

    public ListeningNode(IPEndPoint? endpoint = null)
    {
        _port = new TcpListener(endpoint ?? new IPEndPoint(IPAddress.Loopback, 0));
        _port.Start();
        _accepting = AcceptAsync();
    }

    public IPEndPoint Endpoint => (IPEndPoint)_port.LocalEndpoint;

    public HostPort Address => new("127.0.0.1", Endpoint.Port);

    /// <summary>Resolves the names of the seeds.</summary>
    public Func<string, Task<IPAddress[]>> Resolve { get; set; } = HostNames.ResolveAsync;

    public RegisterNode Node => _node ?? throw new InvalidOperationException("The node is not started.");

    /// <summary>Starts the node, without joining.</summary>
    /// <param name="folder">The voter's folder; null for a voter in memory.</param>
    /// <param name="silos">The configured silos.</param>
    /// <param name="attemptTime">The timeout of a read or write.</param>
    /// <param name="clusterId">The configured cluster id.</param>
    public RegisterNode Start(string? folder, HostPort[]? silos = null, TimeSpan? attemptTime = null, string clusterId = "test")
    {
        RegisterSettings settings = new()
        {
            ClusterId = clusterId,
            ServiceId = nameof(ListeningNode),
            Address = Endpoint,
            Silos = silos ?? [],
            Folder = folder,
            HasAnyPort = true,
            Resolve = Resolve,
        };
        RegisterNode node = new(settings, new VoterHost(folder, NullLogger<VoterHost>.Instance), NullLogger<RegisterNode>.Instance)
        {
            AttemptTime = attemptTime ?? Timeout,
            LastAttemptTime = Timeout,
        };
        node.Peers.AnswerTime = Timeout;
        return _node = node;
    }

    /// <summary>Stops the node. Until it is started again, a connection is closed at its next request.</summary>
    public ValueTask StopAsync() => Interlocked.Exchange(ref _node, null)?.DisposeAsync() ?? ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _accepting;
        _port.Dispose();
        await StopAsync();
        _stopping.Dispose();
    }

    private async Task AcceptAsync()
    {
        List<Task> connections = [];
        try
        {
            while (true)
                connections.Add(AnswerAsync(await _port.AcceptTcpClientAsync(_stopping.Token)));
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections);
        }
    }

    private async Task AnswerAsync(TcpClient client)
    {
        using TcpClient owned = client;
        try
        {
            NetworkStream stream = client.GetStream();
            await stream.ReadExactlyAsync(new byte[VoterFrame.Opening.Length], _stopping.Token);
            while (await VoterFrame.ReadAsync(stream, _stopping.Token) is { } frame && _node is { } node)
            {
                PooledBuffer answer = VoterFrame.Begin(frame.Call, frame.Kind);
                await node.Peers.AnswerAsync(frame, answer);
                VoterFrame.End(answer);
                await stream.WriteAsync(answer.Memory, _stopping.Token);
                answer.Release();
            }
        }
        catch (Exception closed) when (closed is IOException or OperationCanceledException)
        {
            // The caller has closed the connection, or the test is over.
        }
    }
}
