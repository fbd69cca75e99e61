using System.Text;
using Grid.Client;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Rdb;

namespace Grid.Following.Psync;

/// <summary>The source's function libraries, which Grid stores as one entry. Not thread-safe.</summary>
/// <remarks>
/// Every change assigns or removes libraries by name. Repeating changes that the entry already has therefore ends in the same state, so a
/// stream can resume with the stored libraries even if their shard is ahead.
/// </remarks>
internal sealed class FunctionLibraries
{
    private readonly SortedDictionary<string, byte[]> _byName = new(StringComparer.Ordinal);
    private readonly List<byte[]> _unchecked = [];

    /// <summary>The libraries as the entry stores them, or null if there are none.</summary>
    public byte[]? Payload => _byName.Count == 0 ? null : FunctionPayload.Write(_byName.Values);

    /// <summary>Returns the libraries in a payload of <c>FUNCTION DUMP</c>.</summary>
    public static FunctionLibraries Of(byte[]? payload)
    {
        FunctionLibraries libraries = new();
        if (payload is not null)
            libraries.Restore(payload);
        return libraries;
    }

    public static async Task<FunctionLibraries> ReadAsync(IGrid grid, CancellationToken cancellation)
    {
        GridEntry<byte[]> stored = await grid.GetKeyspace(FunctionEntry.Keyspace).GetEntryAsync(FunctionEntry.Key, cancellationToken: cancellation)
            .ConfigureAwait(false);
        return Of(stored.Found ? stored.Value : null);
    }

    public static async Task<FunctionLibraries> ReadAsync(SourceConnection connection, Version version, CancellationToken cancellation) =>
        Of(version.Major < 7 ? null : (await connection.CallAsync(["FUNCTION", "DUMP"], cancellation).ConfigureAwait(false)).Bytes);

    /// <summary>Adds or replaces a library, whose first line is <c>#!lua name=NAME</c>.</summary>
    public void Load(byte[] code)
    {
        string header = Encoding.UTF8.GetString(code.AsSpan(0, code.AsSpan().IndexOf((byte)'\n') is >= 0 and var end ? end : code.Length));
        string name = header.Split((char[]?)null).FirstOrDefault(static word => word.StartsWith("name=", StringComparison.OrdinalIgnoreCase))
            ?? throw new FollowException($"The source has a function library without a name: {header}");
        _byName[name["name=".Length..].Trim('"', '\'')] = code;
        _unchecked.Add(code);
    }

    /// <summary>Applies a <c>FUNCTION</c> command that has succeeded at the source.</summary>
    /// <returns>False if the subcommand is unknown.</returns>
    public bool Apply(CommandArguments command)
    {
        bool restores = command.Is(1, "RESTORE"u8);
        if (command.Is(1, "FLUSH"u8) || (restores && command.Is(command.Count - 1, "FLUSH"u8)))
            _byName.Clear();
        if (restores)
            Restore(command[2]);
        else if (command.Is(1, "LOAD"u8))
            Load(command[command.Count - 1].ToArray());
        else if (command.Is(1, "DELETE"u8))
            _byName.Remove(Encoding.UTF8.GetString(command[2]));
        else
            return command.Is(1, "FLUSH"u8);
        return true;
    }

    /// <summary>Returns the commands that store the libraries. They fail if Grid cannot run one that was added since the last call.</summary>
    public List<byte[]> TakeCommands()
    {
        List<byte[]> commands = [.. _unchecked.Select(static code => Encode(command => command.Add("GRID.LIBRARY"u8).Add(code)))];
        _unchecked.Clear();
        commands.Add(Payload is { } payload
            ? Encode(command => command.Add("SET"u8).Add(FunctionEntry.Key).Add(payload))
            : Encode(static command => command.Add("DEL"u8).Add(FunctionEntry.Key)));
        return commands;
    }

    private static byte[] Encode(Action<CommandWriter> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        write(new CommandWriter(buffer));
        byte[] command = buffer.Span.ToArray();
        buffer.Release();
        return command;
    }

    private void Restore(ReadOnlySpan<byte> payload) => FunctionPayload.Read(payload, FunctionEntry.MaxBytes).ForEach(Load);
}
