using System.IO.Hashing;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Parks writes that were rejected because too few copies are in sync, and retries them until their deadline. They are known not to have
/// been applied. Operations on other keys continue.
/// </summary>
/// <remarks>
/// Operations on a key keep their order: a read or write that follows a parked write is parked too. A write that needs no replicas does
/// not wait. It fails the parked writes, which must not take effect after it, and the parked reads run before it.
/// </remarks>
internal partial class ShardPipeline
{
    private readonly Queue<Batch> _aside = new();
    private readonly HashSet<ulong> _asideKeys = [];
    private Batch? _asideLast;
    private long _asideUntilMs;
    private int _asideTries;

    /// <summary>Parks the retryable writes of an answered batch, and the reads that follow them. The batch is still in the window.</summary>
    private void SetAside(Batch batch, ReadOnlySpan<byte> reply)
    {
        KeyOrderTracker later = FindLaterEffects(batch, reply);

        // Only these keys count here: a write that was parked earlier may come from a later batch.
        HashSet<ulong> parked = [];
        SpanReader results = new(reply[ReplyHeader.Length..]);
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
        {
            bool isRejected = OperationResult.Read(ref results).Status == OperationStatus.NotEnoughReplicas;
            if (!isRejected)
            {
                ParkIfReads(batch, i, data, parked);
            }
            else if (batch.Entries[i] is ({ IsOver: false } operation, int index) && !later.Follow(batch.Number, i, data))
            {
                AddAside(operation, index, data);
                parked.Add(PlaceOf(operation, data));
                batch.Entries[i] = default;
            }
        }

        for (long n = batch.Number + 1; n < _next; n++)
            ParkReads(_window[n % _window.Length]!, parked);
        for (Batch? queued = _head; queued is not null; queued = queued.Next)
            ParkReads(queued, parked);

        if (_aside.Count == 0 || _asideUntilMs != 0)
            return;
        long pause = Math.Min((long)_settings.RetryDelayMinMs << Math.Min(_asideTries++, 20), _settings.RetryDelayMaxMs);
        _asideUntilMs = _dispatcher.Clock.NowMs + Math.Max(pause, 1);
    }

    /// <summary>Finds what prevents the retry of a rejected write: a later write to its key, or a later read that has completed.</summary>
    private KeyOrderTracker FindLaterEffects(Batch batch, ReadOnlySpan<byte> reply)
    {
        KeyOrderTracker later = new();
        SpanReader results = new(reply[ReplyHeader.Length..]);
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
        {
            if (OperationResult.Read(ref results).Status != OperationStatus.NotEnoughReplicas && !KeyOrderTracker.IsRead(data.Kind))
                later.Add(data, batch.Number, i);
        }

        for (long n = batch.Number + 1; n < _next; n++)
        {
            Batch following = _window[n % _window.Length]!;
            later.Add(following, n, writesOnly: !following.IsAnswered);
        }

        long position = _next;
        for (Batch? queued = _head; queued is not null; queued = queued.Next)
            later.Add(queued, position++, writesOnly: true);
        return later;
    }

    private void ParkReads(Batch batch, HashSet<ulong> keys)
    {
        if (batch.IsDone || keys.Count == 0)
            return;
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
            ParkIfReads(batch, i, data, keys);
    }

    /// <summary>Parks an operation if it reads one of the keys. Its result in the batch is then ignored.</summary>
    private void ParkIfReads(Batch batch, int position, in Operation data, HashSet<ulong> keys)
    {
        if (!KeyOrderTracker.IsRead(data.Kind) || batch.Entries[position] is not ({ IsOver: false } operation, int index))
            return;
        if (!keys.Contains(PlaceOf(operation, data)) && !keys.Contains(PlaceOf(operation, default)))
            return;
        AddAside(operation, index, data);
        batch.Entries[position] = default;
    }

    private void AddAside(PendingOperation operation, int index, in Operation data)
    {
        int size = Batch.SizeOf(data);
        if (_asideLast is null || !_asideLast.Settings.SharesBatchWith(operation.Settings) || _asideLast.Request.Length + size > _settings.BatchBytesMax)
            _aside.Enqueue(_asideLast = NewBatch(operation.Settings, BlobCapacityMin));
        _asideLast.Add(operation, index, data, number: 0);
        _asideKeys.Add(PlaceOf(operation, data));
        _asideKeys.Add(KeyspaceOf(operation));
        _dispatcher.ReserveMore(1, size);
    }

    /// <summary>Orders a new operation after the parked ones on its key. Returns true if it was parked.</summary>
    private bool JoinsAside(PendingOperation operation, int index, in Operation data, ref CompletionRun? over)
    {
        if (!(operation.IsWrite || KeyOrderTracker.IsRead(data.Kind)) || !_asideKeys.Contains(KeyspaceOf(operation)))
            return false;
        if (data.Kind != OperationKind.Clear && !_asideKeys.Contains(PlaceOf(operation, data)) && !HasClearAside(operation))
            return false;
        if (operation.IsWrite && operation.Settings.Durability == Durability.Primary)
        {
            EndAside(operation, data, ref over);
            return false;
        }

        AddAside(operation, index, data);
        _dispatcher.ReleaseLater(1, Batch.SizeOf(data));
        return true;
    }

    private void EndAside(PendingOperation operation, in Operation data, ref CompletionRun? over)
    {
        foreach (Batch batch in _aside)
        {
            OperationReader reader = new(batch.Request.Span, batch.Count);
            for (int i = 0; reader.TryRead(out Operation before); i++)
            {
                if (batch.Entries[i].Operation is not { IsOver: false } waiting || waiting.Keyspace != operation.Keyspace)
                    continue;
                if (data.Kind != OperationKind.Clear && before.Kind != OperationKind.Clear && !before.Key.SequenceEqual(data.Key))
                    continue;
                if (waiting.IsWrite)
                    Fail(waiting, batch.Entries[i].Index, PipelineErrors.TooFewReplicas(waiting, _shard, isOvertaken: true), ref over);
                else
                    Requeue(waiting, batch.Entries[i].Index, before);
                batch.Entries[i] = default;
            }
        }
    }

    private bool HasClearAside(PendingOperation operation) => _asideKeys.Contains(PlaceOf(operation, default));

    /// <summary>Hashes the key, or the whole keyspace if there is no key. A collision only parks an extra write.</summary>
    private static ulong PlaceOf(PendingOperation operation, in Operation data) => XxHash3.HashToUInt64(data.Key, operation.Keyspace.GetHashCode(StringComparison.Ordinal));

    private static ulong KeyspaceOf(PendingOperation operation) => (uint)operation.Keyspace.GetHashCode(StringComparison.Ordinal);

    /// <summary>Fails the parked operations that have timed out, and retries the rest when the backoff delay ends.</summary>
    private void TickAside(long now, ref CompletionRun? over)
    {
        foreach (Batch batch in _aside)
        {
            if (batch.EarliestDeadlineMs > now)
                continue;
            foreach (ref BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
            {
                if (entry.Operation is not { IsOver: false } operation || operation.DeadlineMs > now)
                    continue;
                GridException error = operation.IsWrite
                    ? PipelineErrors.TooFewReplicas(operation, _shard, isOvertaken: false)
                    : PipelineErrors.WaitedForWrite(operation, _shard);
                Fail(operation, entry.Index, error, ref over);
                entry = default;
            }

            batch.RefreshDeadlines();
        }

        if (now >= _asideUntilMs)
            TryAsideAgain();
    }

    /// <summary>Requeues the parked operations with new numbers. They were not applied, and no later write touched their keys.</summary>
    private void TryAsideAgain()
    {
        _asideUntilMs = 0;
        _asideLast = null;
        _asideKeys.Clear();
        while (_aside.TryDequeue(out Batch? batch))
        {
            OperationReader reader = new(batch.Request.Span, batch.Count);
            for (int i = 0; reader.TryRead(out Operation data); i++)
            {
                if (batch.Entries[i] is ({ IsOver: false } operation, int index))
                    Requeue(operation, index, data);
            }

            Drop(batch);
        }
    }

    private void Requeue(PendingOperation operation, int index, in Operation data)
    {
        int size = Batch.SizeOf(data);
        _dispatcher.ReserveMore(1, size);
        AddToOpenBatch(operation, index, data, size);
    }
}
