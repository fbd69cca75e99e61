using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Text;
using Grid.Resp.Port;
using Grid.Resp.Sessions;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests when the port closes a connection.</summary>
public sealed class RespConnectionTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_failed_write_closes_the_connection()
    {
        using RespRig rig = new();
        await using SocketListener listener = AcceptGuardTests.Listen();
        using Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(listener.EndPoint, Token);
        await using SocketConnection context = new(socket);
        socket.Shutdown(SocketShutdown.Send);
        PipeReader input = PipeReader.Create(new ReadOnlySequence<byte>("PING\r\nSET a 1\r\n"u8.ToArray()));
        context.Transport = new DuplexPipe(input, context.Transport.Output);
        using RespConnection connection = new(context, rig.Server, login: null!, ThreadPoolWorkQueue.Instance, Token);

        await connection.RunAsync(user: "", PortRole.Standalone).WaitAsync(TimeSpan.FromSeconds(60), Token);

        Assert.Equal(["SET a"], rig.InFlight);
    }

    [Fact]
    public async Task A_stopping_port_closes_a_connection_with_its_next_reply_outside_a_transaction()
    {
        using RespRig rig = new();
        using CancellationTokenSource stopping = new();
        (Pipe input, Pipe output) = (new(), new());

        // Not disposed, because it cancels its token on the thread pool, possibly after the test has ended.
        DefaultConnectionContext context = new() { Transport = new DuplexPipe(input.Reader, output.Writer) };
        using RespConnection connection = new(context, rig.Server, login: null!, ThreadPoolWorkQueue.Instance, stopping.Token);
        using CancellationTokenRegistration closing = context.ConnectionClosed.Register(() => input.Writer.Complete());
        Task serving = connection.RunAsync(user: "", PortRole.Standalone);

        Assert.Equal("+PONG\r\n", await CallAsync("PING"));
        await stopping.CancelAsync();
        Assert.Equal("+OK\r\n", await CallAsync("MULTI"));
        Assert.Equal("+QUEUED\r\n", await CallAsync("PING"));
        Assert.Equal("+OK\r\n", await CallAsync("DISCARD"));
        await serving.WaitAsync(TimeSpan.FromSeconds(60), Token);

        async Task<string> CallAsync(string command)
        {
            await input.Writer.WriteAsync(Encoding.ASCII.GetBytes($"{command}\r\n"), Token);
            ReadResult read = await output.Reader.ReadAsync(Token).AsTask().WaitAsync(TimeSpan.FromSeconds(60), Token);
            string reply = Encoding.ASCII.GetString(read.Buffer.ToArray());
            output.Reader.AdvanceTo(read.Buffer.End);
            return reply;
        }
    }
}
