using Grid.Formats.Binary;

namespace Grid.Formats.Commands;

/// <summary>Collects the replies of a connection, which may be split at any byte.</summary>
/// <remarks>It skips empty lines, which a primary sends while it prepares a snapshot. Not thread-safe.</remarks>
/// <param name="maxReplyBytes">The size up to which the strings of one reply are kept. The others are marked as oversized.</param>
internal sealed class RespReplyCollector(int maxReplyBytes = RespWriter.MaxReplyBytes)
{
    private const int MaxItems = 1 << 24;
    private const int MaxDepth = 16;

    private readonly Stack<(RespType Type, long Count, List<RespReply> Items)> _aggregates = new();
    private RespScanner _scanner;

    /// <summary>The string whose bytes are arriving.</summary>
    private RespReply? _string;
    private int _stringBytes;
    private int _keptBytes;

    /// <summary>Consumes input up to the end of the next reply.</summary>
    /// <returns>The reply, or null if all input is consumed and the reply is incomplete.</returns>
    /// <exception cref="MalformedException">The input is invalid. Do not use the collector afterward.</exception>
    public RespReply? Read(ref ReadOnlySpan<byte> input)
    {
        while (!input.IsEmpty)
        {
            RespReply? value = ReadToken(ref input);
            if (value is null || AddToAggregates(value) is not { } reply)
                continue;
            _keptBytes = 0;
            return reply;
        }

        return null;
    }

    /// <returns>The value that the token completes, or null.</returns>
    private RespReply? ReadToken(ref ReadOnlySpan<byte> input)
    {
        switch (_scanner.Read(ref input, out ReadOnlySpan<byte> bytes))
        {
            case RespToken.Line:
                ReadOnlySpan<byte> line = bytes.TrimEnd((byte)'\r');
                return line.IsEmpty ? null : Begin(RespValue.ParseLine(line));
            case RespToken.PartialString:
                Append(_string!, bytes);
                return null;
            case RespToken.StringEnd:
                RespReply complete = _string!;
                Append(complete, bytes);
                _string = null;
                return complete;
            case RespToken.LineTooLong:
                throw new MalformedException($"A line of a reply has more than {RespScanner.MaxLineBytes} bytes.");
            case RespToken.MissingLineBreak:
                throw new MalformedException("A string of a reply is longer than its declared length.");
            default:
                return null;
        }
    }

    /// <returns>The value, or null if its bytes or elements follow.</returns>
    private RespReply? Begin(RespValue value)
    {
        if (value.Type == RespType.Integer || (value.Number == 0 && !value.IsString))
            return new RespReply(value.Type) { Bytes = value.Text.ToArray(), Number = value.Number };
        if (value.IsString)
        {
            bool isKept = value.Number <= maxReplyBytes - _keptBytes;
            _string = new RespReply(value.Type) { Bytes = isKept ? new byte[value.Number] : [], IsOversized = !isKept };
            _stringBytes = 0;
            _scanner.BeginString(value.Number);
            _keptBytes += _string.Bytes.Length;
            return null;
        }

        if (value.Number > MaxItems || _aggregates.Count == MaxDepth)
            throw new MalformedException($"A reply has more than {MaxItems} elements or {MaxDepth} levels.");
        _aggregates.Push((value.Type, value.Elements, []));
        return null;
    }

    private void Append(RespReply value, ReadOnlySpan<byte> piece)
    {
        if (value.IsOversized)
            return;
        piece.CopyTo(value.Bytes.AsSpan(_stringBytes));
        _stringBytes += piece.Length;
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
