using System.Numerics;
using System.Runtime.CompilerServices;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>The numbered batches of a pipeline, from the oldest one that is not done to the newest.</summary>
/// <remarks>
/// Within an epoch, a number always identifies the same content. Every batch below <see cref="Low"/> was answered or abandoned. Each
/// request carries that number, and the shard applies nothing below it. The pipeline's lock guards all state.
/// </remarks>
internal sealed class SendWindow(BatchPool pool, int capacity)
{
    private readonly Batch?[] _slots = new Batch?[BitOperations.RoundUpToPowerOf2((uint)capacity)];
    private long _next = 1;

    /// <summary>The number of the latest batch with a write, or 0 once it or a later batch was answered.</summary>
    private long _unconfirmedWrite;

    /// <summary>The number of the latest abandoned batch with a write, or 0 once a later batch was answered.</summary>
    private long _abandonedWrite;

    /// <summary>The window takes no batch until those below this number are done.</summary>
    private long _drainsBelow;

    /// <summary>The number of the oldest batch.</summary>
    public long Low { get; private set; } = 1;

    /// <summary>The number of batches that are not done.</summary>
    public int PendingCount { get; private set; }

    /// <summary>
    /// Whether the latest numbered batch was answered. The shard then applies no earlier one, so an abandoned write cannot take effect
    /// after a later read.
    /// </summary>
    public bool IsLatestAnswered { get; private set; } = true;

    /// <summary>Whether a write is pending, or was abandoned and can still take effect.</summary>
    public bool HasUnsettledWrites
    {
        get
        {
            bool hasWrites = _unconfirmedWrite != 0;
            foreach (Batch batch in Pending)
                hasWrites |= batch.HasWrites;
            return hasWrites;
        }
    }

    /// <summary>Whether a write was abandoned and can still take effect.</summary>
    public bool HasAbandonedWrite => _abandonedWrite != 0;

    public bool IsEmpty => Low == _next;

    public bool IsFull => _next - Low >= capacity || Low < _drainsBelow;

    /// <summary>The batches that are not done, oldest first. A loop may mark them as done.</summary>
    public Enumerator Pending => new(this, Low, skipsDone: true);

    /// <summary>Returns the batches that follow one in the window, including those that are done.</summary>
    public Enumerator After(Batch batch) => new(this, batch.Number + 1, skipsDone: false);

    /// <summary>Gives a batch the next number. The window takes over the caller's reference.</summary>
    public void Add(Batch batch)
    {
        batch.Number = _next++;
        SlotOf(batch.Number) = batch;
        IsLatestAnswered = false;
        PendingCount++;
        if (batch.HasWrites)
            _unconfirmedWrite = batch.Number;
    }

    /// <summary>Makes the window count as full until its current batches are done.</summary>
    public void Drain() => _drainsBelow = _next;

    public void MarkAnswered(Batch batch)
    {
        batch.IsAnswered = true;
        IsLatestAnswered |= batch.Number == _next - 1;
        if (batch.Number >= _unconfirmedWrite)
            _unconfirmedWrite = 0;
        if (batch.Number >= _abandonedWrite)
            _abandonedWrite = 0;
        MarkDone(batch);
    }

    /// <summary>Ends a batch, and releases the oldest batches that are done.</summary>
    public void MarkDone(Batch batch)
    {
        batch.IsDone = true;
        batch.NeedsSend = false;
        PendingCount--;
        if (batch is { IsAnswered: false, HasWrites: true })
            _abandonedWrite = Math.Max(_abandonedWrite, batch.Number);
        while (Low < _next && SlotOf(Low) is { IsDone: true } oldest)
        {
            SlotOf(Low++) = null;
            pool.Release(oldest);
        }
    }

    /// <summary>Returns whether a pending batch that was last sent after the given time still has an attempt in flight.</summary>
    public bool HasAttemptAfter(long timeMs)
    {
        foreach (Batch batch in Pending)
        {
            if (batch.AttemptsOut > 0 && batch.LastSentMs > timeMs)
                return true;
        }

        return false;
    }

    /// <summary>Returns the operations that were answered while an earlier batch was still pending.</summary>
    public FootprintSet AnsweredOperations()
    {
        FootprintSet answered = new();
        foreach (Batch batch in new Enumerator(this, Low, skipsDone: false))
        {
            if (batch.IsAnswered)
                batch.AddTo(answered);
        }

        return answered;
    }

    /// <summary>Empties the window. A batch that is not done loses its number, and the caller takes over its reference.</summary>
    /// <param name="restartsNumbers">Whether the next batch gets the number 1, as in a new epoch.</param>
    public void Clear(bool restartsNumbers)
    {
        for (; Low < _next; Low++)
        {
            Batch batch = SlotOf(Low)!;
            SlotOf(Low) = null;
            if (batch.IsDone)
                pool.Release(batch);
            else
                (batch.Number, batch.Sends, batch.NeedsSend, batch.IsUnknown) = (0, 0, false, false);
        }

        PendingCount = 0;
        _drainsBelow = 0;
        if (restartsNumbers)
            (Low, _next, _unconfirmedWrite, _abandonedWrite) = (1, 1, Math.Min(_unconfirmedWrite, 1), Math.Min(_abandonedWrite, 1));
    }

    private ref Batch? SlotOf(long number) => ref _slots[(int)number & (_slots.Length - 1)];

    /// <summary>Enumerates batches without allocating.</summary>
    public struct Enumerator(SendWindow window, long first, bool skipsDone)
    {
        private long _number = first;

        public Batch Current { get; private set; } = null!;

        public readonly Enumerator GetEnumerator() => this;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public bool MoveNext()
        {
            while (_number < window._next)
            {
                if (window.SlotOf(_number++) is { } batch && !(skipsDone && batch.IsDone))
                {
                    Current = batch;
                    return true;
                }
            }

            return false;
        }
    }
}
