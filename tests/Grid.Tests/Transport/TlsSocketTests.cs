using System.Diagnostics;
using System.IO.Pipelines;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Grid.Testing;
using Grid.Transport;
using Grid.Transport.Sockets;
using Grid.Transport.Tls;
using static Grid.Tests.Transport.TlsRig;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests TLS on loopback sockets, against peers that are not Grid.</summary>
public sealed class TlsSocketTests
{
    /// <summary>Without a loop, the socket uses the asynchronous I/O of .NET, as on Windows and macOS.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Both_directions_make_progress_with_more_data_than_the_sockets_hold(bool usesLoop)
    {
        using SocketLoops loops = new(Lanes.One, static _ => { });
        await using SocketListener listener = AcceptGuardTests.Listen(usesLoop ? loops : null);
        Task<Stream> connecting = ConnectAsync(await DialAsync(listener));
        await using SocketConnection connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(Token));
        await using TlsPipe tls = await TlsPipe.OpenAsync(connection.Transport, connection.Abort, AcceptAsync);
        await using Stream peer = await connecting;
        connection.ReadInline();
        byte[] sent = new byte[16 << 20];
        byte[] echoed = new byte[sent.Length];
        new Random(1).NextBytes(sent);

        Task<FlushResult> writing = tls.Output.WriteAsync(sent, Token).AsTask();
        Task<byte[]> reading = ReadAsync(tls.Input, sent.Length);
        await peer.WriteAsync(sent, Token);
        byte[] received = await reading;
        await peer.ReadExactlyAsync(echoed, Token);

        Assert.False((await writing).IsCompleted);
        Assert.True(sent.AsSpan().SequenceEqual(received));
        Assert.True(sent.AsSpan().SequenceEqual(echoed));
    }

    [Fact]
    public async Task A_failed_send_closes_the_connection()
    {
        await using SocketListener listener = AcceptGuardTests.Listen();
        Task<Stream> connecting = ConnectAsync(await DialAsync(listener));
        await using SocketConnection connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(Token));
        await using TlsPipe tls = await TlsPipe.OpenAsync(connection.Transport, connection.Abort, AcceptAsync);
        await (await connecting).DisposeAsync();

        Assert.True((await tls.Output.WriteAsync(new byte[16 << 20], Token)).IsCompleted);
        Assert.True(connection.ConnectionClosed.IsCancellationRequested);
    }

    /// <summary>The session then writes during a read.</summary>
    [Theory]
    [InlineData(SslProtocols.Tls12)]
    public async Task A_pending_read_answers_a_renegotiation(SslProtocols protocol)
    {
        if (!OperatingSystem.IsLinux() && !OperatingSystem.IsWindows())
        {
            Assert.Skip("SslStream cannot renegotiate on this system.");
            return;
        }

        await using SocketListener listener = AcceptGuardTests.Listen();
        Task<Stream> accepting = AcceptAsync(await DialAsync(listener));
        await using SocketConnection connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(Token));
        await using TlsPipe tls = await TlsPipe.OpenAsync(connection.Transport, connection.Abort, open => ConnectAsync(open, protocol));
        await using SslStream peer = (SslStream)await accepting;

        Task<byte[]> reading = ReadAsync(tls.Input);
        await peer.NegotiateClientCertificateAsync(Token);
        await peer.WriteAsync(new byte[] { 7 }, Token);

        Assert.Equal([7], await reading);
    }

    /// <summary>SslStream cannot start a key update. OpenSSL's client does for the line "k", and also requests one for "K".</summary>
    [Fact]
    public async Task Key_updates_do_not_interrupt_either_direction()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The test needs OpenSSL and TLS 1.3.");
        await using SocketListener listener = AcceptGuardTests.Listen();
        using Process peer = Process.Start(new ProcessStartInfo(Tool.Need("openssl"))
        {
            Arguments = $"s_client -tls1_3 -quiet -no_ign_eof -connect {listener.EndPoint}",
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        await using StreamWriter commands = peer.StandardInput;
        await using SocketConnection connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(Token));
        await using TlsPipe tls = await TlsPipe.OpenAsync(connection.Transport, connection.Abort, AcceptAsync);
        foreach (char update in "kKKk")
        {
            Task<byte[]> reading = ReadAsync(tls.Input);
            await commands.WriteAsync($"{update}\n".AsMemory(), Token);
            while (await peer.StandardError.ReadLineAsync(Token) is var line and not "KEYUPDATE")
                Assert.NotNull(line);
            await commands.WriteAsync("echo\n".AsMemory(), Token);
            await tls.Output.WriteAsync(await reading, Token);
            Assert.Equal("echo", await peer.StandardOutput.ReadLineAsync(Token));
        }
    }

    private static async Task<Stream> DialAsync(SocketListener listener)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(listener.EndPoint, Token);
        return new NetworkStream(socket, ownsSocket: true);
    }
}
