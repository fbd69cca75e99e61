using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Client;
using Grid.Formats.Commands;
using Grid.Histories.Transactions;

namespace Grid.Harness.Chaos.Load;

/// <summary>Runs list transactions on the Redis port.</summary>
/// <remarks>Each method replaces the reads with their results, and fails as a native call does.</remarks>
internal static class RespListCalls
{
    /// <summary>Runs each argument as a command. It declares no keys.</summary>
    private const string Script = """
        local replies = {}
        for i, command in ipairs(ARGV) do
          local words = {}
          for word in string.gmatch(command, '%S+') do words[#words + 1] = word end
          replies[i] = redis.call(unpack(words)) or ''
        end
        return replies
        """;

    private static readonly TimeSpan MaxDuration = TimeSpan.FromSeconds(15);

    /// <summary>Runs the steps between MULTI and EXEC.</summary>
    public static Task MultiAsync(IPEndPoint silo, ListStep[] steps) =>
        RunAsync(silo, steps, [["MULTI"], .. steps.Select(CommandOf), ["EXEC"]]);

    /// <summary>Runs the steps in a script.</summary>
    public static Task ScriptAsync(IPEndPoint silo, ListStep[] steps) =>
        RunAsync(silo, steps, [["EVAL", Script, "0", .. steps.Select(static step => string.Join(' ', CommandOf(step)))]]);

    private static string[] CommandOf(ListStep step) => (step.Element, ListKeys.IsString(step.Key)) switch
    {
        (null, true) => ["GET", step.Key],
        (null, false) => ["LRANGE", step.Key, "0", "-1"],
        (_, bool isString) => [isString ? "APPEND" : "RPUSH", step.Key, ListKeys.TextOf(step)],
    };

    /// <summary>Sends commands on a new connection. The reply to the last one has an element for each step.</summary>
    private static async Task RunAsync(IPEndPoint silo, ListStep[] steps, string[][] commands)
    {
        using CancellationTokenSource timeout = new(MaxDuration);
        using TcpClient client = new(silo.AddressFamily);
        try
        {
            await client.ConnectAsync(silo, timeout.Token).ConfigureAwait(false);
            byte[] request = Encoding.ASCII.GetBytes(string.Concat(commands.Select(Encode)));
            await client.GetStream().WriteAsync(request, timeout.Token).ConfigureAwait(false);
            RespReply last = await ReadLastAsync(client.GetStream(), commands.Length, timeout.Token).ConfigureAwait(false);
            if (last.Items.Count != steps.Length)
                throw new InvalidDataException($"{commands[^1][0]} returned {last.Items.Count} results for {steps.Length} commands.");
            for (int i = 0; i < steps.Length; i++)
            {
                string text = TextOf(last.Items[i]);
                steps[i] = steps[i].Element is null ? ListKeys.WithResult(steps[i], text) : steps[i];
            }
        }
        catch (Exception failure) when (failure is SocketException or IOException or OperationCanceledException)
        {
            throw new GridIndeterminateException("The connection to the Redis port failed.", failure);
        }
    }

    private static string Encode(string[] command) =>
        $"*{command.Length}\r\n{string.Concat(command.Select(static word => $"${word.Length}\r\n{word}\r\n"))}";

    /// <summary>Reads several replies, none of which may be an error, and returns the last one.</summary>
    private static async Task<RespReply> ReadLastAsync(Stream stream, int count, CancellationToken cancellation)
    {
        RespReplyCollector replies = new();
        byte[] buffer = new byte[16 << 10];
        while (true)
        {
            int received = await stream.ReadAtLeastAsync(buffer, minimumBytes: 1, cancellationToken: cancellation).ConfigureAwait(false);
            ReadOnlySpan<byte> input = buffer.AsSpan(0, received);
            while (replies.Read(ref input) is { } reply)
            {
                ThrowIfError(reply);
                if (--count == 0)
                    return reply;
            }
        }
    }

    /// <summary>Concatenates the strings of a result.</summary>
    private static string TextOf(RespReply result)
    {
        ThrowIfError(result);
        return result.Type == RespType.Bulk ? result.Text : string.Concat(result.Items.Select(TextOf));
    }

    private static void ThrowIfError(RespReply reply)
    {
        if (!reply.IsError)
            return;
        throw reply.Text.Split(' ')[0] switch
        {
            "TRYAGAIN" or "NOREPLICAS" or "MISCONF" => new GridUnavailableException(reply.Text),
            "INDETERMINATE" => new GridIndeterminateException(reply.Text),
            _ => new InvalidDataException($"The Redis port returned {reply.Text}"),
        };
    }
}
