using System.Net;
using System.Net.Sockets;

namespace Grid.Harness.Networks;

/// <summary>
/// A TCP relay on loopback that delays each request. It needs no privileges, and suits protocols with one request in flight.
/// </summary>
internal sealed class DelayRelay : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    public DelayRelay(int serverPort, int roundTripMs)
    {
        _listener.Start();
        Run(() =>
        {
            while (true)
            {
                Socket client = _listener.AcceptSocket();
                Socket server = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
                client.NoDelay = true;
                server.Connect(IPAddress.Loopback, serverPort);
                Run(() => Copy(client, server, roundTripMs));
                Run(() => Copy(server, client, delayMs: 0));
            }
        });
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public void Dispose() => _listener.Dispose();

    /// <summary>Uses a thread, because timers are too coarse. It ends with an exception when its socket closes.</summary>
    private static void Run(Action loop) =>
        Task.Factory.StartNew(loop, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Ignore();

    private static void Copy(Socket from, Socket to, int delayMs)
    {
        using (to)
        {
            byte[] buffer = new byte[64 << 10];
            while (from.Receive(buffer) is > 0 and var length)
            {
                if (delayMs > 0)
                    Thread.Sleep(delayMs);
                to.Send(buffer.AsSpan(0, length));
            }
        }
    }
}
