using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Core.Tests.Commands;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>A minimal client of the RESP port. It sends inline commands and flattens each reply to words.</summary>
internal sealed class RespClient(Stream stream) : IDisposable
{
    private readonly BufferedStream _replies = new(stream);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static async Task<RespClient> ConnectAsync(int port, Func<Stream, Task<Stream>>? encrypt = null)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, port, Token);
        NetworkStream stream = new(socket, ownsSocket: true);
        return new RespClient(encrypt is null ? stream : await encrypt(stream));
    }

    public async Task SendAsync(params string[] commands) =>
        await stream.WriteAsync(Encoding.Latin1.GetBytes(string.Concat(commands.Select(static command => $"{command}\r\n"))), Token);

    /// <summary>Sends commands in one write, and returns their replies separated by semicolons.</summary>
    public async Task<string> CallAsync(params string[] commands)
    {
        await SendAsync(commands);
        List<string?> replies = [];
        while (replies.Count < commands.Length)
            replies.Add(await ReadAsync());
        return string.Join(';', replies);
    }

    /// <summary>Returns the next reply, or null if the connection is closed.</summary>
    public async Task<string?> ReadAsync()
    {
        try
        {
            // The read blocks, and the silos in this process need the thread pool.
            Task<Reply> read =
                Task.Factory.StartNew(() => Reply.Read(_replies), Token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            return Flatten(await read.WaitAsync(Until.Limit, Token));
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Waits until the given number of connections are blocked.</summary>
    public Task WaitForBlockedAsync(int count) => Until.AnswersAsync(
        $"{count} clients are blocked",
        async () => (await CallAsync("INFO clients")).Contains($"blocked_clients:{count}\r", StringComparison.Ordinal));

    public void Dispose() => _replies.Dispose();

    private static string Flatten(Reply reply) => reply.Items is { } items ? string.Join(' ', items.Select(Flatten)) : reply.Text ?? "nil";
}
