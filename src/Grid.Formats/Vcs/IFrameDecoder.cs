namespace Grid.Formats.Vcs;

/// <summary>Creates the exception for an error in a frame. The owner adds the offset and records the error for later calls.</summary>
internal delegate VcsFormatException FrameFailure(VcsError error, string detail);

/// <summary>An incremental decoder for one frame. It never reads past the end of the frame.</summary>
internal interface IFrameDecoder : IDisposable
{
    /// <summary>The number of bytes consumed.</summary>
    long Consumed { get; }

    /// <summary>Whether the frame is closed.</summary>
    bool IsEnded { get; }

    /// <summary>Whether the next byte begins a block, or the end.</summary>
    bool IsBetweenBlocks { get; }

    /// <summary>Describes the position in the frame, for truncation errors.</summary>
    string Position { get; }

    /// <summary>Consumes input until a block is decoded, the frame ends or the input is exhausted.</summary>
    VcsReadStatus Read(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> produced);

    /// <summary>Releases the memory that later blocks do not need, if the codec can. It invalidates the last output.</summary>
    void Shrink()
    {
    }
}
