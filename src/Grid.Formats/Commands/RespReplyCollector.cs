using System.Buffers;
using Grid.Formats.Binary;

namespace Grid.Formats.Commands;

/// <summary>Collects the replies of a connection, which may be split at any byte. <see cref="RespValue.ParseLine"/> parses them.</summary>
/// <remarks>It skips empty lines, which a primary sends while it prepares a snapshot. Not thread-safe.</remarks>
/// <param name="maxReplyBytes">The size up to which the strings of one reply are kept. The others are marked as oversized.</param>
internal sealed class RespReplyCollector(int maxReplyBytes = RespWriter.MaxReplyBytes)
{
    private const int MaxLineBytes = 64 << 10;
    private const int MaxItems = 1 << 24;
    private const int MaxDepth = 16;

    private readonly ArrayBufferWriter<byte> _line = new();
    private readonly Stack<(RespType Type, long Count, List<RespReply> Items)> _aggregates = new();

    /// <summary>The string whose bytes are arriving.</summary>
    private RespReply? _string;
    private long _missingBytes;
    private int _keptBytes;

    /// <summary>Consumes input up to the end of the next reply. The line break after a string is left to the next call.</summary>
    /// <returns>The reply, or null if all input is consumed and the reply is incomplete.</returns>
    /// <exception cref="MalformedException">The input is invalid. Do not use the collector afterward.</exception>
    public RespReply? Read(ref ReadOnlySpan<byte> input)
    {
        while (!input.IsEmpty)
        {
            RespReply? value = _string is null ? ReadLine(ref input) : ReadString(_string, ref input);
            if (value is null || AddToAggregates(value) is not { } reply)
                continue;
            _keptBytes = 0;
            return reply;
        }

        return null;
    }

    /// <returns>The value that the line completes, or null.</returns>
    private RespReply? ReadLine(ref ReadOnlySpan<byte> input)
    {
        int end = input.IndexOf((byte)'\n');
        ReadOnlySpan<byte> piece = end < 0 ? input : input[..(end + 1)];
        if (piece.Length > MaxLineBytes - _line.WrittenCount)
            throw new MalformedException($"A line of a reply has more than {MaxLineBytes} bytes.");
        _line.Write(piece);
        input = input[piece.Length..];
        if (end < 0)
            return null;
        ReadOnlySpan<byte> line = _line.WrittenSpan.TrimEnd("\r\n"u8);
        RespReply? value = line.IsEmpty ? null : Begin(RespValue.ParseLine(line));
        _line.ResetWrittenCount();
        return value;
    }

    /// <returns>The value, or null if its bytes or elements follow.</returns>
    private RespReply? Begin(RespValue value)
    {
        if (value.Type == RespType.Integer || value.Number == 0)
            return new RespReply(value.Type) { Bytes = value.Text.ToArray(), Number = value.Number };
        if (value.IsString)
        {
            bool isKept = value.Number <= maxReplyBytes - _keptBytes;
            _string = new RespReply(value.Type) { Bytes = isKept ? new byte[value.Number] : [], IsOversized = !isKept };
            _missingBytes = value.Number;
            _keptBytes += _string.Bytes.Length;
            return null;
        }

        if (value.Number > MaxItems || _aggregates.Count == MaxDepth)
            throw new MalformedException($"A reply has more than {MaxItems} elements or {MaxDepth} levels.");
        _aggregates.Push((value.Type, value.Elements, []));
        return null;
    }

    /// <returns>The string if it is complete, or null.</returns>
    private RespReply? ReadString(RespReply value, ref ReadOnlySpan<byte> input)
    {
        int count = (int)Math.Min(_missingBytes, input.Length);
        if (!value.IsOversized)
            input[..count].CopyTo(value.Bytes.AsSpan(^(int)_missingBytes));
        input = input[count..];
        _missingBytes -= count;
        if (_missingBytes > 0)
            return null;
        _string = null;
        return value;
    }

    /// <returns>The reply if the value completes it, or null.</returns>
    private RespReply? AddToAggregates(RespReply value)
    {
        while (_aggregates.TryPeek(out (RespType Type, long Count, List<RespReply> Items) open))
        {
            open.Items.Add(value);
            if (open.Items.Count < open.Count)
                return null;
            _aggregates.Pop();
            value = new RespReply(open.Type) { Items = open.Items };
        }

        return value;
    }
}
