using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Client;
using Grid.Histories.Transactions;

namespace Grid.Harness.Chaos.Load;

/// <summary>Runs list transactions on the Redis port. Each method replaces the reads with their results, and fails as a native call does.</summary>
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
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(string.Concat(commands.Select(Encode))), timeout.Token).ConfigureAwait(false);
            using StreamReader replies = new(client.GetStream(), Encoding.ASCII);
            for (int i = 1; i < commands.Length; i++)
                await ReadLineAsync(replies, timeout.Token).ConfigureAwait(false);
            if (await ReadLineAsync(replies, timeout.Token).ConfigureAwait(false) is var header && header != $"*{steps.Length}")
                throw new InvalidDataException($"{commands[^1][0]} returned {header} for {steps.Length} commands.");
            for (int i = 0; i < steps.Length; i++)
            {
                string text = await ReadTextAsync(replies, timeout.Token).ConfigureAwait(false);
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

    /// <summary>Reads a reply and concatenates its strings, none of which has a line break.</summary>
    private static async Task<string> ReadTextAsync(StreamReader replies, CancellationToken cancellation)
    {
        string line = await ReadLineAsync(replies, cancellation).ConfigureAwait(false);
        if (line[0] != '*')
            return line is ['$', not '-', ..] ? await ReadLineAsync(replies, cancellation).ConfigureAwait(false) : "";
        StringBuilder text = new();
        for (int left = int.Parse(line.AsSpan(1), CultureInfo.InvariantCulture); left > 0; left--)
            text.Append(await ReadTextAsync(replies, cancellation).ConfigureAwait(false));
        return text.ToString();
    }

    private static async Task<string> ReadLineAsync(StreamReader replies, CancellationToken cancellation)
    {
        string line = await replies.ReadLineAsync(cancellation).ConfigureAwait(false) ?? throw new EndOfStreamException();
        return line.Split(' ')[0] switch
        {
            "-TRYAGAIN" or "-NOREPLICAS" or "-MISCONF" => throw new GridUnavailableException(line),
            "-INDETERMINATE" => throw new GridIndeterminateException(line),
            ['-', ..] => throw new InvalidDataException($"The Redis port returned {line}"),
            _ => line,
        };
    }
}
