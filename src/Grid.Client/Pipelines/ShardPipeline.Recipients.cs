using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Keeps a command from running after its <see cref="IRecipient"/> has lost interest, and hands one that may have run to an
/// <see cref="UnresolvedCommand"/>.
/// </summary>
internal partial class ShardPipeline
{
    /// <summary>The numbers of the unresolved commands. The shard must keep their results.</summary>
    private readonly SortedSet<long> _unresolved = [];

    /// <summary>Queues a lookup under the number of its command.</summary>
    /// <returns>False if the pipeline is retired.</returns>
    public bool TryEnqueueLookup(PendingOperation lookup, in Operation data)
    {
        bool pump;
        lock (_gate)
        {
            if (_hasLeft)
                return false;
            CloseGate();
            _dispatcher.ReserveMore(1, Batch.SizeOf(data));
            Batch batch = NewBatch(lookup.Settings, BlobCapacityMin);
            batch.Add(lookup, 0, data);
            batch.IsSealed = batch.Repeats = batch.MayBeApplied = true;
            PutBack(batch, batch);
            pump = WantsPump();
        }

        AfterEnqueue(lookup, pump);
        return true;
    }

    /// <summary>Lets the shard forget an unresolved command.</summary>
    public void Settle(long operation)
    {
        lock (_gate)
            _unresolved.Remove(operation);
    }

    /// <summary>Takes the commands out of a batch whose recipients have lost interest.</summary>
    /// <param name="batch">A batch that is not done.</param>
    /// <param name="unknown">Whether the batch may have been applied.</param>
    /// <param name="least">The least loss of interest that counts.</param>
    private void RemoveUnwanted(Batch batch, bool unknown, Interest least = Interest.Withdrawn)
    {
        CompletionRun? over = null;
        for (int i = 0; batch.HasRecipients && i < batch.Count; i++)
        {
            if (batch.Entries[i] is not ({ IsOver: false, Recipient: { } recipient } operation, int index) || recipient.Interest < least)
                continue;
            if (!(unknown && TryResolveLater(batch, i)))
                Fail(operation, index, PipelineErrors.NotExecuted(operation, _shard), ref over);
            batch.Entries[i] = default;
            _dispatcher.Calls.NoteAbandoned();
        }

        over?.StartElsewhere();
    }

    /// <summary>Hands over a write with a recipient. The caller of this method clears its entry.</summary>
    private bool TryResolveLater(Batch batch, int position)
    {
        if (batch.Entries[position].Operation is not { IsWrite: true, Recipient: not null } operation)
            return false;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        Operation data = default;
        for (int i = 0; i <= position; i++)
            reader.TryRead(out data);
        _unresolved.Add(data.Number);
        _dispatcher.Work.Queue(new UnresolvedCommand(_dispatcher, this, operation, data));
        return true;
    }
}
