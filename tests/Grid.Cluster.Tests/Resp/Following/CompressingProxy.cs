using System.Buffers;
using System.Globalization;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Formats.Vcs;

namespace Grid.Cluster.Tests.Resp.Following;

/// <summary>
/// Stands in front of a real server, and compresses the snapshot and the commands for a replica that advertises <c>capa lz4</c>, as a
/// Valkey with <c>repl-compression</c> does.
/// </summary>
internal sealed class CompressingProxy : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private volatile CancellationTokenSource _connections = new();
    private volatile int _serverPort;
    private int _compressedStreams;

    public CompressingProxy(int serverPort)
    {
        _serverPort = serverPort;
        _listener.Start();
        _ = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public int CompressedStreams => Volatile.Read(ref _compressedStreams);

    /// <summary>Closes all connections. Later ones go to the given server.</summary>
    public void Cut(int serverPort)
    {
        _serverPort = serverPort;
        Interlocked.Exchange(ref _connections, new CancellationTokenSource()).Cancel();
    }

    public void Dispose()
    {
        _listener.Dispose();
        _connections.Cancel();
    }

    private static async Task<byte[]> ReadUntilAsync(PipeReader server, byte[] end, CancellationToken cut)
    {
        while (true)
        {
            ReadResult read = await server.ReadAsync(cut);
            byte[] bytes = read.Buffer.ToArray();
            int length = bytes.AsSpan().IndexOf(end) is >= 0 and var at ? at + end.Length : 0;
            server.AdvanceTo(read.Buffer.GetPosition(length), length > 0 ? read.Buffer.GetPosition(length) : read.Buffer.End);
            if (length > 0 || read.IsCompleted)
                return length > 0 ? bytes[..length] : throw new EndOfStreamException();
        }
    }

    private static async Task CompressSnapshotAsync(PipeReader server, NetworkStream client, CancellationToken cut)
    {
        string header = Encoding.ASCII.GetString(await ReadUntilAsync(server, "\r\n"u8.ToArray(), cut)).Trim();
        byte[] mark = header.StartsWith("$EOF:", StringComparison.Ordinal) ? Encoding.ASCII.GetBytes(header["$EOF:".Length..]) : [];
        byte[] rdb = mark.Length > 0
            ? (await ReadUntilAsync(server, mark, cut))[..^mark.Length]
            : new byte[int.Parse(header[1..], CultureInfo.InvariantCulture)];
        if (mark.Length == 0)
            await server.AsStream().ReadExactlyAsync(rdb, cut);
        ArrayBufferWriter<byte> body = new();
        using VcsFrameWriter frame = new(body, VcsStreamKind.Snapshot, VcsCodec.Lz4);
        frame.Write(rdb);
        frame.Finish();
        byte[] wire = [.. Encoding.ASCII.GetBytes($"{(mark.Length > 0 ? header : $"${body.WrittenCount}")}\r\n"), .. body.WrittenSpan, .. mark];
        await client.WriteAsync(wire, cut);
    }

    private static async Task CompressCommandsAsync(Stream server, NetworkStream client, CancellationToken cut)
    {
        (ArrayBufferWriter<byte> wire, byte[] buffer) = (new(), new byte[64 << 10]);
        using VcsFrameWriter frame = new(wire, VcsStreamKind.Commands, VcsCodec.Lz4);
        for (int count; (count = await server.ReadAsync(buffer, cut)) > 0; wire.ResetWrittenCount())
        {
            frame.Write(buffer.AsSpan(0, count));
            frame.Flush();
            await client.WriteAsync(wire.WrittenMemory, cut);
        }
    }

    private async Task AcceptAsync()
    {
        while (true)
            _ = ServeAsync(await _listener.AcceptTcpClientAsync(), _connections.Token);
    }

    private async Task ServeAsync(TcpClient client, CancellationToken cut)
    {
        using TcpClient accepted = client, server = new() { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(IPAddress.Loopback, _serverPort, cut);
        (bool offersLz4, bool compresses) = (false, false);
        await Task.WhenAny(ForwardRequestsAsync(), ForwardRepliesAsync(PipeReader.Create(server.GetStream()), client.GetStream()));

        // The handshake waits for each reply, so a request arrives in one read, and the next reply is its own.
        async Task ForwardRequestsAsync()
        {
            byte[] buffer = new byte[64 << 10];
            for (int count; (count = await client.GetStream().ReadAsync(buffer, cut)) > 0;)
            {
                offersLz4 |= buffer.AsSpan(0, count).EndsWith("capa\r\n$3\r\nlz4\r\n"u8);
                compresses |= offersLz4 && buffer.AsSpan(0, count).StartsWith("*3\r\n$5\r\nPSYNC"u8);
                await server.GetStream().WriteAsync(buffer.AsMemory(0, count), cut);
            }
        }

        async Task ForwardRepliesAsync(PipeReader replies, NetworkStream output)
        {
            ReadResult read;
            while (!(read = await replies.ReadAsync(cut)).IsCompleted && !compresses)
            {
                await output.WriteAsync(read.Buffer.ToArray(), cut);
                replies.AdvanceTo(read.Buffer.End);
            }

            replies.AdvanceTo(read.Buffer.Start);
            byte[] reply = await ReadUntilAsync(replies, "\r\n"u8.ToArray(), cut);
            await output.WriteAsync(reply, cut);
            if (reply.AsSpan().TrimStart((byte)'\n').StartsWith("+FULLRESYNC"u8))
                await CompressSnapshotAsync(replies, output, cut);
            Interlocked.Increment(ref _compressedStreams);
            await CompressCommandsAsync(replies.AsStream(), output, cut);
        }
    }
}
