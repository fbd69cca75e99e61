using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Grid.Core.Tests.Commands.Differential;

/// <summary>A connection that keeps the exact types of replies.</summary>
internal sealed class RespConnection : IDisposable
{
    private readonly Socket _socket;
    private readonly BufferedStream _replies;

    public RespConnection(EndPoint server, bool isResp3)
    {
        _socket = new Socket(server.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        _socket.Connect(server);
        _replies = new BufferedStream(new NetworkStream(_socket, ownsSocket: true));
        string[] hello = [.. Send("HELLO", isResp3 ? "3" : "2").Texts];
        IsValkey = hello[Array.IndexOf(hello, "server") + 1] == "valkey";
        Version = Version.Parse(hello[Array.IndexOf(hello, "version") + 1]);
    }

    public bool IsValkey { get; }

    public Version Version { get; }

    public Reply Send(params string[] command) => SendAll(command)[0];

    /// <summary>Sends a pipeline in one write.</summary>
    public Reply[] SendAll(params string[][] commands)
    {
        _socket.Send(Encoding.Latin1.GetBytes(string.Concat(commands.Select(Encode))));
        return [.. commands.Select(_ => Reply.Read(_replies))];

        static string Encode(string[] words) =>
            $"*{words.Length}\r\n{string.Concat(words.Select(static word => $"${word.Length}\r\n{word}\r\n"))}";
    }

    /// <summary>Reads a message of a subscription.</summary>
    public Reply Read() => Reply.Read(_replies);

    /// <summary>Runs a command between MULTI and EXEC, where it does not block.</summary>
    public Reply SendInTransaction(string[] command)
    {
        Send("MULTI");
        Reply queued = Send(command), executed = Send("EXEC");
        return queued.IsError ? queued : executed.Items![0];
    }

    public void Dispose()
    {
        _replies.Dispose();
        _socket.Dispose();
    }
}
