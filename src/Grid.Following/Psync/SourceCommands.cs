using Grid.Following.Links;
using Grid.Formats.Aof;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Asks the source for the keys of commands that Grid lacks. Not thread-safe.</summary>
internal sealed class SourceCommands
{
    /// <summary>The replies to COMMAND INFO. They are limited to the commands that the source has.</summary>
    private readonly Dictionary<string, RespReply> _infos = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>Returns the keys that a command names, at least one.</summary>
    /// <exception cref="FollowException">The command is no write of keys, or the source does not describe it.</exception>
    public async Task<byte[][]> FindKeysAsync(SourceConnection connection, LoggedCommand command, CancellationToken cancellation)
    {
        if (!_infos.TryGetValue(command.Name, out RespReply? info))
        {
            info = await connection.TryCallAsync(["COMMAND", "INFO", command.Name], cancellation).ConfigureAwait(false);
            _infos.Add(command.Name, info);
        }

        // A script can write keys that it does not name, and is not flagged as a write.
        if (info.Items is not [{ Items: [_, _, var flags, var first, var last, var step, ..] }] || !Has(flags, "write"))
            throw CommandTranslator.Unsupported(command, Explain(info, "COMMAND INFO"));
        if (first.Number > 0 && step.Number > 0 && !Has(flags, "movablekeys"))
            return Select(command, first.Number, last.Number < 0 ? command.Count + last.Number : last.Number, step.Number);

        object[] request = ["COMMAND", "GETKEYS", .. Enumerable.Range(0, command.Count).Select(index => command[index].ToArray())];
        RespReply keys = await connection.TryCallAsync(request, cancellation).ConfigureAwait(false);
        return keys.Items.Count > 0
            ? [.. keys.Items.Select(static key => key.Bytes)]
            : throw CommandTranslator.Unsupported(command, Explain(keys, "COMMAND GETKEYS"));
    }

    private static bool Has(RespReply flags, string name) => flags.Items.Any(flag => flag.Text == name);

    private static string Explain(RespReply reply, string request) => reply.Text.StartsWith("NOPERM", StringComparison.Ordinal)
        ? $"Grid has no such command, and cannot copy its keys because the link's user may not call {request}"
        : "Grid has no such command, and the source does not name the keys that it writes";

    private static byte[][] Select(LoggedCommand command, long first, long last, long step)
    {
        List<byte[]> keys = [];
        for (long index = first; index <= Math.Min(last, command.Count - 1); index += step)
            keys.Add(command[(int)index].ToArray());
        return keys.Count > 0 ? [.. keys] : throw CommandTranslator.Unsupported(command, "it names no key");
    }
}
