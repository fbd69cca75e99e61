using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>
/// Empties a pipeline when the cluster is re-created with a different shard count. Unapplied operations move to their new shards in their
/// original order. Runs under the pipeline's lock.
/// </summary>
/// <remarks>
/// The new cluster cannot deduplicate, and its data may already include the effect, so a write with an unknown outcome moves only if it is
/// idempotent.
/// </remarks>
internal static class Retirement
{
    /// <summary>Moves each pending operation to its key's pipeline in <paramref name="next"/>.</summary>
    public static void MoveAll(PipelineState state, WriteParking parking, ShardSet next)
    {
        FootprintSet answered = state.Window.AnsweredOperations();
        foreach (Batch batch in state.Window.Pending)
        {
            Move(state, batch, next, state.Epoch.IsOutcomeUnknown(batch), answered);
            state.Supersede(batch);
        }

        state.Window.Clear(restartsNumbers: false);
        parking.RetryAll();
        while (state.Queue.Head is not null)
        {
            Batch batch = state.Queue.TakeHead();
            Move(state, batch, next, batch.MayBeApplied, answered: null);
            state.Discard(batch);
        }
    }

    private static void Move(PipelineState state, Batch batch, ShardSet next, bool unknown, FootprintSet? answered)
    {
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            if (batch.Entries[i] is not ({ IsOver: false } operation, int index))
                continue;
            bool isOvertaken = answered?.HasLater(batch.FootprintAt(i, data), data.Number) == true;
            if (unknown && operation.IsWrite && (!IsIdempotentWrite(data) || isOvertaken))
            {
                state.Fail(operation, index, ClusterErrors.MayBeIn(operation, state.Shard));
                continue;
            }

            if (!ClusterErrors.HasKey(operation.Kind))
            {
                state.Fail(operation, index, ClusterErrors.OtherShards(operation, state.Shard, next.Count));
                continue;
            }

            if (operation is CrossShardCall || next.CrossesPipelines(operation.Keys))
            {
                state.Fail(operation, index, ClusterErrors.Unordered(operation, next.Count));
                continue;
            }

            data.Number = 0;
            data.Flags &= ~OperationFlags.OnlyLookUp;
            state.Dispatcher.Capacity.Add(1, Batch.SizeOf(data));
            state.Dispatcher.PipelineOf(next.Pipelines, operation, data.Key).Enqueue(operation, index, data);
        }
    }

    /// <summary>Returns whether a write is idempotent. A lookup-only write is not, because a later operation on its key was answered.</summary>
    private static bool IsIdempotentWrite(in Operation data) =>
        data.Kind is OperationKind.Set or OperationKind.Delete or OperationKind.Expire
        && data.Condition == WriteCondition.None
        && (data.Flags & (OperationFlags.OnlyLookUp | OperationFlags.KeepExpiry)) == 0;
}
