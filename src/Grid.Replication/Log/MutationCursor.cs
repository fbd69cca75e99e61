using Grid.Formats.Mutations;

namespace Grid.Replication.Log;

/// <summary>Reads the mutations of a log that follow a position, and starts to load those that are archived.</summary>
/// <remarks>Valid until the log changes. A cursor reads either single mutations or slices.</remarks>
/// <param name="log">The log, which must hold everything after the position.</param>
/// <param name="after">The position, as an <see cref="EntryVersion"/>.</param>
/// <param name="lastOffset">The last offset to read.</param>
/// <param name="maxBytes">The cursor stops after this many bytes, which its last mutation can exceed.</param>
internal ref struct MutationCursor(MutationLog log, ulong after, long lastOffset, int maxBytes)
{
    private ReadOnlySpan<byte> _unread;
    private int _bytesLeft = maxBytes;

    /// <summary>The version of the mutation that was read last, or the position at which the cursor started.</summary>
    public ulong Version { get; private set; } = after;

    /// <summary>Whether the cursor has reached the last offset.</summary>
    public readonly bool IsAtEnd => EntryVersion.Offset(Version) >= lastOffset;

    /// <summary>Whether the cursor has stopped at an archived mutation, which is now being loaded.</summary>
    public bool IsWaiting { get; private set; }

    /// <summary>Reads the next mutation, or returns false at the last offset, the size limit or an archived mutation.</summary>
    public bool TryRead(out Mutation mutation)
    {
        mutation = default;
        if (_unread.IsEmpty)
        {
            if (!TryReadSlice(out LogSlice slice))
                return false;
            _unread = slice.Bytes;
            Version -= (ulong)slice.Count;
        }

        mutation = Mutation.Read(_unread);
        _unread = _unread[mutation.Length..];
        Version++;
        return true;
    }

    /// <summary>Like <see cref="TryRead"/>, but reads consecutive mutations of one epoch without decoding them.</summary>
    public bool TryReadSlice(out LogSlice slice)
    {
        slice = default;
        if (IsAtEnd || _bytesLeft <= 0)
            return false;
        long offset = EntryVersion.Offset(Version);
        IsWaiting = !log.TryLoad(offset + 1);
        if (IsWaiting)
            return false;
        slice = log.Read(offset + 1, _bytesLeft, lastOffset);
        _bytesLeft -= slice.Bytes.Length;
        Version = EntryVersion.Pack(slice.Epoch, offset + slice.Count);
        return true;
    }
}
