namespace Grid.Commands.Transactions;

/// <summary>Counts the size of a call's changes against the limits of a mutation.</summary>
/// <remarks>A mutable struct, which saves each call a cache miss. Do not copy it.</remarks>
internal struct WriteBudget
{
    /// <summary>The limit on changes that stay in this process.</summary>
    private const int MaxUnreplicatedBytes = 1 << 30;

    private long _createdBytes;
    private long _copiedBytes;

    /// <inheritdoc cref="Transaction.WrittenBytes"/>
    public long Bytes { get; private set; }

    /// <exception cref="CommandException">The changes would be too large.</exception>
    public void CountWrite(long bytes, bool isUnreplicated)
    {
        if (Bytes - _createdBytes + bytes > (isUnreplicated ? MaxUnreplicatedBytes : Transaction.MaxWrittenBytes))
            throw CommandException.Limit($"a call can write at most {Transaction.MaxWrittenBytes >> 20} MiB");
        Bytes += bytes;
    }

    /// <summary>Counts an edit of a collection that the call has created.</summary>
    /// <exception cref="CommandException">The created collections would be too large.</exception>
    public void CountCreated(int bytes, bool isUnreplicated)
    {
        if (_createdBytes + _copiedBytes + bytes > (isUnreplicated ? MaxUnreplicatedBytes : Transaction.MaxCreatedBytes))
            throw CommandException.ResultTooLarge();
        _createdBytes += bytes;
        Bytes += bytes;
    }

    /// <summary>Counts a copy of a stored collection, unless it exceeds the limit on created collections.</summary>
    public bool TryCountCopied(long bytes)
    {
        bool fits = _createdBytes + _copiedBytes + bytes <= Transaction.MaxCreatedBytes;
        _copiedBytes += fits ? bytes : 0;
        return fits;
    }

    /// <summary>Counts a change that another shard has evaluated and checked.</summary>
    public void CountImported(int bytes) => Bytes = Math.Min(Bytes + bytes, Transaction.MaxWrittenBytes);
}
