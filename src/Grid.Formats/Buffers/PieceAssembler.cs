namespace Grid.Formats.Buffers;

/// <summary>
/// Reassembles pieces of known length from fragmented input. A contiguous piece is returned without copying; any other piece is buffered
/// until it is complete.
/// </summary>
internal sealed class PieceAssembler : IDisposable
{
    private readonly PartialElementBuffer _carried = new();

    /// <summary>The total number of input bytes consumed.</summary>
    public long Taken { get; private set; }

    /// <summary>The number of buffered bytes of an incomplete piece.</summary>
    public int Held => _carried.Length;

    /// <summary>Consumes bytes from <paramref name="input"/> until a piece of <paramref name="count"/> bytes is complete.</summary>
    /// <returns>True if the piece is complete; it is valid until the next call. False if more input is needed.</returns>
    public bool TryTake(ref ReadOnlySpan<byte> input, int count, out ReadOnlySpan<byte> piece)
    {
        if (Held == 0 && input.Length >= count)
        {
            piece = input[..count];
            input = input[count..];
            Taken += count;
            return true;
        }

        int taken = Math.Min(count - Held, input.Length);
        _carried.Append(input[..taken], (ulong)count);
        input = input[taken..];
        Taken += taken;
        bool isComplete = Held == count;
        piece = isComplete ? _carried.TakeAll() : default;
        return isComplete;
    }

    /// <inheritdoc/>
    public void Dispose() => _carried.Dispose();
}
