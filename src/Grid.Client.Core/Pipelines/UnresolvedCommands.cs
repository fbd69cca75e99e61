using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Keeps a command from running after its <see cref="IRecipient"/> has lost interest, and hands one that may have run to an
/// <see cref="UnresolvedCommand"/>. The pipeline's lock guards all state.
/// </summary>
internal sealed class UnresolvedCommands(ShardPipeline pipeline, PipelineState state)
{
    /// <summary>The numbers of the unresolved commands. The shard must keep their results.</summary>
    private SortedSet<long>? _numbers;

    /// <summary>Returns the number below which every operation of the pipeline was answered or abandoned.</summary>
    public long SettledBelow() => _numbers is { Count: > 0 } ? Math.Min(state.OldestPending, _numbers.Min) : state.OldestPending;

    /// <summary>Lets the shard forget an unresolved command.</summary>
    public void Settle(long operation) => _numbers?.Remove(operation);

    /// <summary>Takes the commands out of a batch whose recipients have lost interest.</summary>
    /// <param name="batch">A batch that is not done.</param>
    /// <param name="unknown">Whether the batch may have been applied.</param>
    /// <param name="least">The least loss of interest that counts.</param>
    public void RemoveUnwanted(Batch batch, bool unknown, Interest least = Interest.Withdrawn)
    {
        for (int i = 0; batch.HasRecipients && i < batch.Count; i++)
        {
            if (batch.Entries[i] is not ({ IsOver: false, Recipient: { } recipient } operation, int index) || recipient.Interest < least)
                continue;
            if (!(unknown && TryResolveLater(batch, i)))
                state.Fail(operation, index, PipelineErrors.NotExecuted(operation, state.Shard));
            batch.Entries[i] = default;
            state.Dispatcher.Calls.NoteAbandoned();
        }
    }

    /// <summary>Hands over a write with a recipient. The caller of this method clears its entry.</summary>
    public bool TryResolveLater(Batch batch, int position)
    {
        if (batch.Entries[position].Operation is not { IsWrite: true, Recipient: not null } operation)
            return false;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        Operation data = default;
        for (int i = 0; i <= position; i++)
            reader.TryRead(out data);
        (_numbers ??= []).Add(data.Number);
        state.Dispatcher.Work.Queue(new UnresolvedCommand(state.Dispatcher, pipeline, operation, data));
        return true;
    }
}
