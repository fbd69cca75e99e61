using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Formats.Commands;

namespace Grid.Harness.Chaos.Load;

/// <summary>How a consumer's call ended.</summary>
/// <param name="Element">The element that it received, if any.</param>
/// <param name="IsUnknown">Whether it may have popped an element that it did not receive.</param>
internal readonly record struct ConsumerResult(long? Element, bool IsUnknown = false)
{
    /// <summary>Whether it disconnected, and its silo has had time to notice that and has sent it no element.</summary>
    public bool IsGone { get; init; }
}

/// <summary>A consumer on the Redis port that blocks in BLPOP and then disconnects.</summary>
/// <remarks>
/// It closes only its sending side. The port cannot distinguish that from a full close, and the consumer still sees an element that the
/// port sends before it notices the close, which Redis would lose too.
/// </remarks>
internal static class RespConsumer
{
    /// <summary>Longer than any freeze of a silo.</summary>
    private static readonly TimeSpan MaxDuration = TimeSpan.FromSeconds(15);

    /// <summary>Together, the pauses take three times as long as the port still runs the commands of a client that has closed its socket.</summary>
    private const int NoticePauses = 6;
    private static readonly TimeSpan NoticePause = TimeSpan.FromMilliseconds(125);

    /// <summary>Sends BLPOP, and closes the connection after the reply or after <paramref name="stay"/>.</summary>
    public static async Task<ConsumerResult> WaitAndLeaveAsync(IPEndPoint silo, string key, TimeSpan stay)
    {
        using CancellationTokenSource timeout = new(MaxDuration);
        try
        {
            using Socket consumer = await SendAsync(silo, $"BLPOP {key} 0", timeout.Token).ConfigureAwait(false);
            await Task.Delay(stay, timeout.Token).ConfigureAwait(false);
            if (consumer.Available > 0)
                return Parse(await ReceiveAsync(consumer, timeout.Token).ConfigureAwait(false));
            consumer.Shutdown(SocketShutdown.Send);

            // A frozen silo notices nothing, so each pause counts only once the silo has answered after it.
            for (int i = 0; i < NoticePauses; i++)
            {
                await Task.Delay(NoticePause, timeout.Token).ConfigureAwait(false);
                using Socket ping = await SendAsync(silo, "", timeout.Token).ConfigureAwait(false);
            }

            long? element = consumer.Available > 0 ? Parse(await ReceiveAsync(consumer, timeout.Token).ConfigureAwait(false)).Element : null;
            return new ConsumerResult(element, IsUnknown: element is null) { IsGone = element is null };
        }
        catch (Exception failure) when (failure is SocketException or IOException or OperationCanceledException)
        {
            return new ConsumerResult(null, IsUnknown: true);
        }
    }

    /// <summary>Interprets a reply to BLPOP. An incomplete one leaves the outcome unknown.</summary>
    public static ConsumerResult Parse(string reply)
    {
        ReadOnlySpan<byte> input = Encoding.UTF8.GetBytes(reply);
        return new RespReplyCollector().Read(ref input) switch
        {
            { Items: [_, var element] } => new ConsumerResult(long.Parse(element.Bytes, CultureInfo.InvariantCulture)),
            { IsError: true } error => new ConsumerResult(null, IsUnknown: error.Bytes.StartsWith("INDETERMINATE"u8)),
            _ => new ConsumerResult(null, IsUnknown: true),
        };
    }

    /// <summary>Sends a command, which may be empty, on a new connection, after a PING whose reply shows that the silo has read both.</summary>
    private static async Task<Socket> SendAsync(IPEndPoint silo, string command, CancellationToken cancellation)
    {
        Socket socket = new(silo.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(silo, cancellation).ConfigureAwait(false);
            await socket.SendAsync(Encoding.ASCII.GetBytes($"PING\r\n{command}\r\n"), cancellation).ConfigureAwait(false);
            await using NetworkStream replies = new(socket, ownsSocket: false);
            byte[] pong = new byte["+PONG\r\n".Length];
            await replies.ReadExactlyAsync(pong, cancellation).ConfigureAwait(false);
            return pong[0] == '+' ? socket : throw new IOException("The silo refused the connection.");
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static async Task<string> ReceiveAsync(Socket socket, CancellationToken cancellation)
    {
        byte[] reply = new byte[1024];
        return Encoding.UTF8.GetString(reply, 0, await socket.ReceiveAsync(reply, cancellation).ConfigureAwait(false));
    }
}
