namespace Grid.Client.Pipelines;

/// <summary>A pipeline's side of its gate in <see cref="ReadGates"/>. The pipeline's lock guards all state.</summary>
/// <remarks>Keep it in a mutable field, because it is a struct.</remarks>
internal struct PipelineGate(ReadGates gates, int shard)
{
    private bool _isClosed;

    /// <summary>The next of the operation numbers that are reserved for direct reads that may come back.</summary>
    private long _nextReserved;

    /// <summary>Whether direct reads that started before the gate closed are in flight. The pipeline sends nothing until they end.</summary>
    public bool AwaitsReads { readonly get; private set; }

    /// <summary>Whether the gate is open and direct reads are in flight.</summary>
    public readonly bool HasReads => !_isClosed && !gates.IsIdle(shard);

    /// <summary>Closes the gate, and reserves operation numbers for the reads in flight.</summary>
    public void Close(SendQueue queue)
    {
        if (_isClosed)
            return;
        int inFlight = gates.Close(shard);
        (_isClosed, AwaitsReads, _nextReserved) = (true, inFlight > 0, queue.ReserveNumbers(inFlight));
    }

    /// <summary>Records that a read has come back to the pipeline, and returns its operation number. The gate must be closed.</summary>
    public long TakeBack()
    {
        gates.NoteReturned(shard);
        return _nextReserved++;
    }

    public void OnReadsEnded() => AwaitsReads = false;

    /// <summary>Opens the gate, unless reads are awaited. The pipeline must be idle.</summary>
    public void TryOpen()
    {
        if (!_isClosed || AwaitsReads)
            return;
        _isClosed = false;
        gates.Open(shard);
    }
}
