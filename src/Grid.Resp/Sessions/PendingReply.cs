using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>A position in a connection's sequence of replies. Its <see cref="ReplyQueue"/> guards it.</summary>
internal class PendingReply
{
    /// <summary>Holds a status or an integer. Shards reply in any order, so most replies to a pipeline of writes have to be kept.</summary>
    private const int MaxShortBytes = 16;

    private ShortBytes _short;
    private byte _shortLength;
    private PooledBuffer? _long;

    /// <summary>Whether the reply is complete but waits for an earlier one.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether the command waits for other clients, so that messages must not wait for its reply.</summary>
    public bool IsBlocking { get; init; }

    /// <summary>Whether the client does not want the reply.</summary>
    public bool IsMuted { get; set; }

    /// <summary>The command of the last reply at this position, if the client may cache it. No later reply can then be appended.</summary>
    public CachedRead? Read { get; set; }

    /// <summary>Completes the reply, or appends a later one to it.</summary>
    public void Keep(ReadOnlySpan<byte> bytes)
    {
        IsComplete = true;
        if (_long is null && bytes.Length <= MaxShortBytes - _shortLength)
        {
            bytes.CopyTo(_short[_shortLength..]);
            _shortLength += (byte)bytes.Length;
        }
        else
        {
            (_long ??= PooledBuffer.Rent(bytes.Length)).Write(bytes);
        }
    }

    /// <summary>Writes everything that was kept. Call this once.</summary>
    public void MoveTo(ChunkQueue output)
    {
        output.Write(_short[.._shortLength]);
        if (_long is null)
            return;
        output.Write(_long.Span);
        _long.Release();
    }

    [InlineArray(MaxShortBytes)]
    private struct ShortBytes
    {
        private byte _first;
    }
}
