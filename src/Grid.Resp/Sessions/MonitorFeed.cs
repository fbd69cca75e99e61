using System.Globalization;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Records the commands of this silo's connections for the MONITOR clients of all silos, which poll for them.</summary>
/// <remarks>Thread-safe. Recording for a client ends when it stops polling.</remarks>
internal sealed class MonitorFeed(TimeProvider time)
{
    public const int MaxReaders = 16;

    /// <summary>The most that a client can fall behind on one silo.</summary>
    public const int MaxBytes = 8 << 20;

    private const int MaxArgumentBytes = 64 << 10;

    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    private readonly Dictionary<long, Reader> _readers = [];
    private volatile bool _isOn;

    public bool IsOn => _isOn;

    /// <summary>Records a command, unless it is administrative. The arguments of a login are left out.</summary>
    public void Record(RespSession session, RespCommand command, CommandArguments arguments)
    {
        if (command.Permissions.HasFlag(GridPermissions.Administer))
            return;
        decimal seconds = (time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / (decimal)TimeSpan.TicksPerSecond;
        StringBuilder line = new();
        line.Append(CultureInfo.InvariantCulture, $"{seconds:F6} [{session.State.Database} {session.Peer.RemoteEndPoint}]");
        for (int i = 0; i < arguments.Count && line.Length <= MaxBytes; i++)
            Quote(i > 0 && command.Name is "AUTH" or "HELLO" && !IsProtocolVersion(command, arguments, i) ? "(redacted)"u8 : arguments[i], line);
        string text = line.ToString();
        lock (_readers)
        {
            RemoveExpired();
            foreach (Reader reader in _readers.Values)
                reader.Add(text);
        }
    }

    /// <summary>Returns the lines since a client's last call. Its first call starts the recording.</summary>
    /// <exception cref="CommandException">Lines were dropped, or there are too many clients.</exception>
    public List<string> Take(long client)
    {
        lock (_readers)
        {
            _readers.Remove(client, out Reader? taken);
            RemoveExpired();
            if (taken is { Bytes: > MaxBytes })
                throw CommandException.Limit($"MONITOR has fallen more than {MaxBytes >> 20} MiB behind");
            if (_readers.Count == MaxReaders)
                throw CommandException.Limit($"the cluster can have at most {MaxReaders} MONITOR clients");
            _readers[client] = new Reader(time.GetTimestamp());
            _isOn = true;
            return taken?.Lines ?? [];
        }
    }

    /// <summary>Ends the recording for a client.</summary>
    public void Remove(long client)
    {
        lock (_readers)
        {
            _readers.Remove(client);
            RemoveExpired();
        }
    }

    private static bool IsProtocolVersion(RespCommand command, CommandArguments arguments, int index) =>
        command.Name == "HELLO" && index == 1 && arguments[1] is [(byte)'2' or (byte)'3'];

    private static void Quote(ReadOnlySpan<byte> argument, StringBuilder line)
    {
        line.Append(" \"");
        foreach (char next in argument[..Math.Min(argument.Length, MaxArgumentBytes)])
        {
            _ = next switch
            {
                '"' or '\\' => line.Append('\\').Append(next),
                '\n' => line.Append("\\n"),
                '\r' => line.Append("\\r"),
                '\t' => line.Append("\\t"),
                >= ' ' and <= '~' => line.Append(next),
                _ => line.Append(CultureInfo.InvariantCulture, $"\\x{(int)next:x2}"),
            };
        }

        if (argument.Length > MaxArgumentBytes)
            line.Append(CultureInfo.InvariantCulture, $"... ({argument.Length - MaxArgumentBytes} more bytes)");
        line.Append('"');
    }

    private void RemoveExpired()
    {
        foreach ((long client, Reader reader) in _readers)
        {
            if (time.GetElapsedTime(reader.PolledAt) > Lease)
                _readers.Remove(client);
        }

        _isOn = _readers.Count > 0;
    }

    private sealed class Reader(long polledAt)
    {
        public long PolledAt => polledAt;

        public List<string> Lines { get; } = [];

        public long Bytes { get; private set; }

        public void Add(string line)
        {
            if ((Bytes += line.Length) <= MaxBytes)
                Lines.Add(line);
        }
    }
}
