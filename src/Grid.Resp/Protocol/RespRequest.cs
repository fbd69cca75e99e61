using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Resp.Protocol;

/// <summary>A command that owns its bytes, so that it can outlive the parser's buffer.</summary>
internal sealed class RespRequest
{
    private readonly PooledList<(int Start, int Length)> _ranges = [];

    /// <summary>Copies an encoded command.</summary>
    public RespRequest(ReadOnlySpan<byte> encoded)
    {
        Encoded = encoded.ToArray();
        CommandArguments.Parse(Encoded, _ranges);
    }

    public byte[] Encoded { get; }

    public CommandArguments Arguments => new(Encoded, _ranges.Span);

    /// <summary>Returns the encoded arguments that follow one.</summary>
    public ReadOnlyMemory<byte> EncodedAfter(int index) => Encoded.AsMemory(_ranges[index].Start + _ranges[index].Length);

    /// <summary>Creates the command that <paramref name="write"/> encodes.</summary>
    public static RespRequest Build(Action<CommandWriter> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        write(new CommandWriter(buffer));
        RespRequest request = new(buffer.Span);
        buffer.Release();
        return request;
    }
}
