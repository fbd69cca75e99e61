using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>The input of a connection whose commands cannot start yet. Not thread-safe.</summary>
internal sealed class InputBacklog(RespBuffers.Account account)
{
    private readonly ChunkQueue _chunks = new();
    private PooledBuffer? _first;
    private int _consumed;

    public long Bytes { get; private set; }

    public void Write(ReadOnlySpan<byte> input)
    {
        _chunks.Write(input);
        account.SetInput(Bytes += input.Length);
    }

    /// <summary>Returns the next bytes, which are valid until <see cref="Consume"/>. They are empty only if the backlog is.</summary>
    public ReadOnlySpan<byte> Peek() => (_first ??= _chunks.Take()) is { } first ? first.Span[_consumed..] : default;

    /// <summary>Removes some of the bytes that <see cref="Peek"/> has returned.</summary>
    public void Consume(int count)
    {
        if (count == 0)
            return;
        account.SetInput(Bytes -= count);
        if ((_consumed += count) < _first!.Length)
            return;
        _first.Release();
        (_first, _consumed) = (null, 0);
    }

    public void Clear()
    {
        while (Bytes > 0)
            Consume(Peek().Length);
    }
}
