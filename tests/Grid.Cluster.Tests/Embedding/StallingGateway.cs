using System.Net;
using System.Net.Sockets;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Forwards connections to a gateway, and withholds its responses from a given step of each connection on.</summary>
/// <remarks>A step is all that the gateway sends between two transmissions of the client, however the network splits it.</remarks>
internal sealed class StallingGateway : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _closed = new();
    private readonly IPEndPoint _gateway;
    private readonly Func<int, int> _stepsOf;
    private readonly TimeSpan _delay;

    /// <param name="gateway">The real gateway.</param>
    /// <param name="stepsOf">Returns the number of steps that pass, for the number of a connection from 0.</param>
    /// <param name="delay">The time before each connection reaches the gateway.</param>
    public StallingGateway(IPEndPoint gateway, Func<int, int> stepsOf, TimeSpan delay = default)
    {
        _delay = delay;
        _gateway = gateway;
        _stepsOf = stepsOf;
        _listener.Start();
        AcceptAsync(_closed.Token).Ignore();
    }

    public IPEndPoint Address => (IPEndPoint)_listener.LocalEndpoint;

    public void Dispose()
    {
        _closed.Cancel();
        _listener.Dispose();
        _closed.Dispose();
    }

    private static async Task PumpAsync(Stream source, Stream target, Func<bool> passes, CancellationToken closed)
    {
        byte[] buffer = new byte[64 << 10];
        while (await source.ReadAsync(buffer, closed) is > 0 and int length)
        {
            if (passes())
                await target.WriteAsync(buffer.AsMemory(0, length), closed);
        }
    }

    private async Task AcceptAsync(CancellationToken closed)
    {
        for (int number = 0; ; number++)
            ForwardAsync(await _listener.AcceptTcpClientAsync(closed), _stepsOf(number), closed).Ignore();
    }

    private async Task ForwardAsync(TcpClient accepted, int steps, CancellationToken closed)
    {
        using TcpClient client = accepted, silo = new() { NoDelay = true };
        client.NoDelay = true;
        await Task.Delay(_delay, closed);
        await silo.ConnectAsync(_gateway, closed);
        int step = 0;
        bool isNextStep = true;
        Task[] directions =
        [
            PumpAsync(client.GetStream(), silo.GetStream(), OnRequest, closed),
            PumpAsync(silo.GetStream(), client.GetStream(), OnResponse, closed),
        ];
        Task.WhenAll(directions).Ignore();
        await Task.WhenAny(directions);

        bool OnRequest()
        {
            Volatile.Write(ref isNextStep, true);
            return true;
        }

        bool OnResponse() => (step += Interlocked.Exchange(ref isNextStep, false) ? 1 : 0) <= steps;
    }
}
