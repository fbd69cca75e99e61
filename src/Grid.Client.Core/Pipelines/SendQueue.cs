using System.Runtime.CompilerServices;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Numbers a pipeline's operations, and holds the batches that wait for a batch number, in the order of their operations.</summary>
/// <remarks>Only the last batch accepts operations. The pipeline's lock guards all state.</remarks>
internal sealed class SendQueue(BatchPool pool, PipelineSettings settings)
{
    private Batch? _tail;

    /// <summary>The oldest batch. <see cref="Batch.Next"/> leads to the others.</summary>
    public Batch? Head { get; private set; }

    /// <summary>The number of the next new operation.</summary>
    public long NextOperation { get; private set; } = 1;

    /// <summary>Takes numbers for operations that are queued later, and returns the first.</summary>
    public long ReserveNumbers(int count) => (NextOperation += count) - count;

    /// <summary>Appends a new operation to the open batch, or opens one.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Add(PendingOperation operation, int index, in Operation data)
    {
        Batch? batch = _tail;
        if (batch is null || batch.IsSealed || !Fits(batch, operation, data))
            Append(batch = pool.Rent(operation.Settings));
        batch.Add(operation, index, data, NextOperation++);
        if (batch.Count >= settings.BatchOperationsMax)
            batch.IsSealed = true;
    }

    /// <summary>Appends a batch from <see cref="BatchPool.CreateSingle"/>.</summary>
    public void AddSingle(Batch batch)
    {
        batch.NumberOnly(NextOperation++);
        Append(batch);
    }

    /// <summary>Queues an operation under a reserved number, ahead of the operations with higher numbers.</summary>
    public void Insert(PendingOperation operation, int index, in Operation data, long number)
    {
        Batch? before = LastBefore(number);

        // A repeated batch may be a lookup, which fails instead of being resent when its outcome is unknown.
        bool fits = before is { Repeats: false } && before.Count < settings.BatchOperationsMax && Fits(before, operation, data);
        Batch batch = fits ? before! : pool.RentSmall(operation.Settings);
        batch.Add(operation, index, data, number);
        batch.IsSealed = true;
        if (!fits)
            Insert(batch);
    }

    /// <summary>Queues a sealed batch whose operations have numbers, ahead of the operations with higher numbers.</summary>
    public void Insert(Batch batch)
    {
        Batch? before = LastBefore(batch.FirstOperation);
        batch.Next = before is null ? Head : before.Next;
        if (before is null)
            Head = batch;
        else
            before.Next = batch;
        if (batch.Next is null)
            _tail = batch;
    }

    /// <summary>Removes and seals the oldest batch. The queue must not be empty.</summary>
    public Batch TakeHead()
    {
        Batch batch = Head!;
        Remove(batch, before: null);
        batch.IsSealed = true;
        return batch;
    }

    /// <summary>Removes a batch, given its predecessor.</summary>
    public void Remove(Batch batch, Batch? before)
    {
        if (before is null)
            Head = batch.Next;
        else
            before.Next = batch.Next;
        if (batch.Next is null)
            _tail = before;
        batch.Next = null;
    }

    /// <summary>Makes the next operation start a new batch.</summary>
    public void Seal() => _tail?.IsSealed = true;

    private bool Fits(Batch batch, PendingOperation operation, in Operation data) =>
        batch.Settings.SharesBatchWith(operation.Settings) && batch.Request.Length + Batch.SizeOf(data) <= settings.BatchBytesMax;

    private Batch? LastBefore(long operation)
    {
        Batch? last = null;
        for (Batch? batch = Head; batch is not null && batch.FirstOperation < operation; batch = batch.Next)
            last = batch;
        return last;
    }

    private void Append(Batch batch)
    {
        Seal();
        if (_tail is null)
            Head = batch;
        else
            _tail.Next = batch;
        _tail = batch;
    }
}
