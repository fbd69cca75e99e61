using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Commands;

namespace Grid.Harness.Bench.Sync;

/// <summary>A minimal RESP connection to redis-server.</summary>
/// <remarks>Thread-safe. Replies arrive in command order. See https://redis.io/docs/latest/develop/reference/protocol-spec/.</remarks>
internal sealed class RedisConnection : IDisposable
{
    private readonly TcpClient _client;
    private readonly Stream _stream;
    private readonly ArrayBufferWriter<byte> _command = new();
    private readonly Queue<TaskCompletionSource<RespReply>> _waiting = new();
    private readonly Lock _lock = new();
    private readonly Thread _reader;

    private RedisConnection(TcpClient client, Stream stream)
    {
        _client = client;
        _stream = stream;
        _reader = new Thread(ReadReplies) { IsBackground = true, Name = "redis replies" };
        _reader.Start();
    }

    public static Task<RedisConnection> OpenAsync(IPEndPoint server, CancellationToken cancellation) =>
        OpenAsync(server, certificates: null, cancellation);

    /// <summary>Connects, with mutual TLS if there are certificates.</summary>
    public static async Task<RedisConnection> OpenAsync(IPEndPoint server, BenchCertificates? certificates, CancellationToken cancellation)
    {
        TcpClient client = new(server.AddressFamily) { NoDelay = true };
        try
        {
            await client.ConnectAsync(server, cancellation);
            Stream stream = client.GetStream();
            return new RedisConnection(client, certificates is null ? stream : await certificates.EncryptAsync(stream, cancellation));
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>Appends a command to a buffer.</summary>
    public static void Write(IBufferWriter<byte> target, params ReadOnlySpan<ReadOnlyMemory<byte>> parts)
    {
        Header(target, '*', parts.Length);
        foreach (ReadOnlyMemory<byte> part in parts)
        {
            Header(target, '$', part.Length);
            target.Write(part.Span);
            target.Write("\r\n"u8);
        }
    }

    /// <summary>Sends a command. The caller can reuse the buffers as soon as the method returns.</summary>
    /// <returns>The text of the reply, which is empty for a null.</returns>
    /// <exception cref="IOException">The server returned an error, or the connection failed.</exception>
    public Task<string> CallAsync(params ReadOnlySpan<ReadOnlyMemory<byte>> parts)
    {
        TaskCompletionSource<RespReply> reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock)
        {
            _command.ResetWrittenCount();
            Write(_command, parts);
            _waiting.Enqueue(reply);
            _stream.Write(_command.WrittenSpan);
        }

        return ReadTextAsync(reply.Task);

        static async Task<string> ReadTextAsync(Task<RespReply> pending) => (await pending).Text;
    }

    /// <summary>Sends a command whose arguments are separated by spaces.</summary>
    public Task<string> CallAsync(string command) =>
        CallAsync([.. command.Split(' ').Select(static word => (ReadOnlyMemory<byte>)Encoding.ASCII.GetBytes(word))]);

    /// <summary>Sends already encoded commands and waits for all replies.</summary>
    /// <remarks>The caller can continue on the reading thread, which must not dispose the connection.</remarks>
    /// <exception cref="IOException">The server returned an error, or the connection failed.</exception>
    public async Task<RespReply[]> SendAsync(ReadOnlyMemory<byte> commands, int count)
    {
        TaskCompletionSource<RespReply>[] replies =
            [.. Enumerable.Range(0, count).Select(static _ => new TaskCompletionSource<RespReply>())];
        lock (_lock)
        {
            foreach (TaskCompletionSource<RespReply> reply in replies)
                _waiting.Enqueue(reply);
            _stream.Write(commands.Span);
        }

        return await Task.WhenAll(replies.Select(static reply => reply.Task));
    }

    public void Dispose()
    {
        _client.Dispose();
        _reader.Join();
        _stream.Dispose();
    }

    private static void Header(IBufferWriter<byte> target, char kind, int number)
    {
        Span<byte> line = target.GetSpan(16);
        line[0] = (byte)kind;
        System.Buffers.Text.Utf8Formatter.TryFormat(number, line[1..], out int digits);
        "\r\n"u8.CopyTo(line[(1 + digits)..]);
        target.Advance(3 + digits);
    }

    private void ReadReplies()
    {
        try
        {
            RespReplyCollector replies = new();
            byte[] buffer = new byte[64 << 10];
            for (int count; (count = _stream.Read(buffer)) > 0;)
            {
                ReadOnlySpan<byte> input = buffer.AsSpan(0, count);
                while (replies.Read(ref input) is { } reply)
                    End(reply);
            }

            FailAll(new IOException("redis-server closed the connection."));
        }
        catch (Exception broken) when (broken is IOException or ObjectDisposedException or MalformedException)
        {
            FailAll(new IOException("The connection to redis-server failed.", broken));
        }
    }

    private void End(RespReply reply)
    {
        TaskCompletionSource<RespReply> waiting;
        lock (_lock)
            waiting = _waiting.Dequeue();
        if (reply.IsError)
            waiting.SetException(new IOException($"redis-server returned an error: {reply.Text}"));
        else
            waiting.SetResult(reply);
    }

    private void FailAll(IOException failure)
    {
        lock (_lock)
        {
            while (_waiting.TryDequeue(out TaskCompletionSource<RespReply>? waiting))
                waiting.TrySetException(failure);
        }
    }
}
