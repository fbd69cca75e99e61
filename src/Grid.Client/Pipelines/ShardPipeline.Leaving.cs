using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Retires the pipeline when the cluster is re-created with a different shard count. Unapplied operations move to their new shards in their
/// original order.
/// </summary>
internal partial class ShardPipeline
{
    private bool _isLeaving;
    private bool _hasLeft;

    /// <summary>Stops sending. The pipeline still accepts operations.</summary>
    public void BeginLeaving()
    {
        lock (_gate)
        {
            _isLeaving = true;
            CloseGate();
        }
    }

    /// <summary>Returns whether every attempt and direct read in flight has completed or timed out.</summary>
    public bool IsSettled(long now)
    {
        lock (_gate)
        {
            for (long n = _low; n < _next; n++)
            {
                if (_window[n % _window.Length] is { IsDone: false, AttemptsOut: > 0 } batch && now - batch.LastSentMs < _settings.ResendAfterMs)
                    return false;
            }

            return !_awaitsDirectReads;
        }
    }

    /// <summary>
    /// Moves each pending operation to its key's new pipeline. The new cluster cannot deduplicate, and its data may already include the
    /// effect, so a write with an unknown outcome moves only if it is idempotent.
    /// </summary>
    /// <param name="next">The new pipelines.</param>
    /// <param name="over">Collects failed calls, to be completed outside all locks.</param>
    public void Leave(ShardPipeline[] next, ref CompletionRun? over)
    {
        lock (_gate)
        {
            _hasLeft = true;
            KeyOrderTracker answered = new();
            for (long n = _low; n < _next; n++)
            {
                if (_window[n % _window.Length] is { IsAnswered: true } batch)
                    answered.Add(batch);
            }

            for (long n = _low; n < _next; n++)
            {
                if (_window[n % _window.Length] is not { IsDone: false } batch)
                    continue;
                MoveTo(next, batch, IsOutcomeUnknown(batch), answered, ref over);
                _dispatcher.ReleaseLater(batch.Count, batch.Bytes);
                batch.IsDone = true;
            }

            LeaveWindow();
            RetryParked(ref over);
            while (_head is not null)
            {
                Batch batch = TakeHead();
                MoveTo(next, batch, batch.MayBeApplied, answered: null, ref over);
                Drop(batch);
            }
        }
    }

    private void MoveTo(ShardPipeline[] next, Batch batch, bool unknown, KeyOrderTracker? answered, ref CompletionRun? over)
    {
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            (PendingOperation? operation, int index) = batch.Entries[i];
            if (operation is not { IsOver: false })
                continue;
            if (unknown && operation.IsWrite && (!IsIdempotentWrite(data) || answered?.HasLater(Footprint.Of(data)) == true))
            {
                Fail(operation, index, ClusterErrors.MayBeIn(operation, _shard), ref over);
                continue;
            }

            if (!ClusterErrors.HasKey(operation.Kind))
            {
                Fail(operation, index, ClusterErrors.OtherShards(operation, _shard, next.Length), ref over);
                continue;
            }

            data.Number = 0;
            data.Flags &= ~OperationFlags.OnlyLookUp;
            _dispatcher.ReserveMore(1, Batch.SizeOf(data));
            next[_dispatcher.Routing.ShardOf(operation.Keyspace, data.Key, next.Length)].Enqueue(operation, index, data);
        }
    }

    /// <summary>
    /// Returns whether a write is idempotent. A lookup-only write is not, because a later operation on its key was answered.
    /// </summary>
    private static bool IsIdempotentWrite(in Operation data) =>
        data.Kind is OperationKind.Set or OperationKind.Delete or OperationKind.Expire
        && data.Condition == WriteCondition.None
        && (data.Flags & (OperationFlags.OnlyLookUp | OperationFlags.KeepExpiry)) == 0;
}
