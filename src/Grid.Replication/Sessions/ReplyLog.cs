namespace Grid.Replication.Sessions;

/// <summary>The reply to a command that took effect.</summary>
internal readonly record struct RecordedReply(long Number, byte[] Bytes);

/// <summary>A session's recorded replies, ordered by operation number.</summary>
internal sealed class ReplyLog
{
    /// <summary>The header of a reply's array, and its slot in the list.</summary>
    private const int OverheadBytes = 48;

    private readonly List<RecordedReply> _replies = [];

    /// <summary>The total size of the replies.</summary>
    public long Bytes { get; private set; }

    public int Count => _replies.Count;

    /// <summary>The approximate memory usage.</summary>
    public long HeapBytes => Bytes + ((long)Count * OverheadBytes);

    /// <summary>Adds a reply, unless the operation already has one.</summary>
    public void Add(long number, byte[] reply)
    {
        int index = _replies.Count;
        while (index > 0 && _replies[index - 1].Number > number)
            index--;
        if (index > 0 && _replies[index - 1].Number == number)
            return;
        _replies.Insert(index, new RecordedReply(number, reply));
        Bytes += reply.Length;
    }

    public byte[]? Find(long number) => _replies.Find(reply => reply.Number == number).Bytes;

    /// <summary>The number of the latest operation with a reply, or null if there is none.</summary>
    public long? LastNumber => _replies is [.., var last] ? last.Number : null;

    /// <summary>Returns the number of the first operation from <paramref name="number"/> on that has a reply, or null.</summary>
    public long? FirstNumberFrom(long number)
    {
        foreach (RecordedReply reply in _replies)
        {
            if (reply.Number >= number)
                return reply.Number;
        }

        return null;
    }

    public void DropBelow(long floor)
    {
        int count = 0;
        for (; count < _replies.Count && _replies[count].Number < floor; count++)
            Bytes -= _replies[count].Bytes.Length;
        _replies.RemoveRange(0, count);
    }

    /// <summary>Returns the size of the replies from operation <paramref name="number"/> on.</summary>
    public long BytesFrom(long number)
    {
        long bytes = Bytes;
        for (int i = 0; i < _replies.Count && _replies[i].Number < number; i++)
            bytes -= _replies[i].Bytes.Length;
        return bytes;
    }

    public RecordedReply[] Freeze() => [.. _replies];
}
