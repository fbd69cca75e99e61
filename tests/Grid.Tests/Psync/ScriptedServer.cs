using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Following.Psync;

namespace Grid.Tests.Psync;

/// <summary>A server on loopback that gives a fixed reply to each command that it knows, and <c>OK</c> to all others.</summary>
internal sealed class ScriptedServer : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, port: 0);
    private readonly Dictionary<string, string> _replies;

    public ScriptedServer(params (string Command, string Reply)[] replies)
    {
        _replies = replies.ToDictionary();
        _listener.Start();
        Address = new SourceAddress("127.0.0.1", ((IPEndPoint)_listener.LocalEndpoint).Port);
        _ = AcceptAsync();
    }

    public SourceAddress Address { get; }

    /// <summary>The commands that it has received, with spaces between their words.</summary>
    public ConcurrentQueue<string> Commands { get; } = new();

    /// <summary>The command after whose reply it closes the connection, or null.</summary>
    public string? ClosesAfter { get; init; }

    public static string Bulk(string text) => $"${text.Length}\r\n{text}\r\n";

    public static string Words(params string[] words) => $"*{words.Length}\r\n{string.Concat(words.Select(Bulk))}";

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                Socket socket = await _listener.AcceptSocketAsync();
                new Thread(() => Serve(socket)) { IsBackground = true }.Start();
            }
        }
        catch (Exception stopped) when (stopped is SocketException or InvalidOperationException)
        {
            // The test has ended.
        }
    }

    private void Serve(Socket socket)
    {
        using NetworkStream stream = new(socket, ownsSocket: true);
        try
        {
            while (true)
            {
                string[] words = [.. Reply.Read(stream).Texts];
                Commands.Enqueue(string.Join(' ', words));
                if (words is not ["REPLCONF", "ACK", _])
                    stream.Write(Encoding.ASCII.GetBytes(_replies.GetValueOrDefault(words[0], "+OK\r\n")));
                if (words[0] == ClosesAfter)
                    return;
            }
        }
        catch (IOException)
        {
            // The client has closed the connection.
        }
    }
}
