using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;

namespace Grid.Server.Backups;

/// <summary>The transactions of a shard at the end of a backup.</summary>
/// <param name="Keyspace">The ID of the staging keyspace, or null if it does not exist.</param>
/// <param name="Prepared">The changes of each prepare record.</param>
internal sealed record StagingState(int? Keyspace, IReadOnlyDictionary<TransactionId, byte[]> Prepared);

/// <summary>A shard's part of a cut.</summary>
/// <param name="Offset">The last mutation to apply.</param>
/// <param name="Decided">The changes to apply after it: those of transactions that are decided, but only prepared in this shard.</param>
internal readonly record struct ShardCut(long Offset, byte[][] Decided);

/// <summary>
/// Finds the longest prefixes of the shards' logs that tear no transaction. A decision is included only with all of its prepares, and a
/// participant's commit only with its decision. The logs must start at a consistent cut.
/// </summary>
/// <remarks>
/// Every wait is for a step that was committed earlier. If the logs have all that was committed by some moment, so does the cut. It uses
/// no I/O or clock, and is not thread-safe.
/// </remarks>
/// <param name="start">For each shard, the offset after which its log starts, and its transactions at that point.</param>
internal sealed class LogCut(IEnumerable<(long Offset, StagingState Staging)> start)
{
    private readonly Shard[] _shards = [.. start.Select(static one => new Shard(one.Offset, one.Staging))];

    private enum StepKind
    {
        Prepare,
        Decision,
        Commit,
        Abort,
    }

    /// <summary>Adds a shard's next mutation.</summary>
    /// <exception cref="MalformedException">The mutation is invalid.</exception>
    public void Add(int shard, in Mutation mutation, long offset)
    {
        Shard log = _shards[shard];
        log.End = offset;
        if (mutation.Kind == MutationKind.Compound)
            AddStep(log, mutation.Changes, offset);
        else if (mutation.Kind == MutationKind.CreateKeyspace && Ascii.Equals(mutation.Key, StagingKeyspace.Name))
            log.Staging = mutation.Keyspace;
        else if (mutation.Kind == MutationKind.CreateKeyspace && mutation.Keyspace == log.Staging)
            log.Staging = null;
    }

    /// <summary>Extends the cut as far as the mutations so far allow, and returns it.</summary>
    public ShardCut[] Advance()
    {
        for (bool hasAdvanced = true; hasAdvanced;)
        {
            hasAdvanced = false;
            foreach (Shard shard in _shards)
            {
                while (shard.Waiting.TryPeek(out Step step) && TryInclude(shard, step))
                {
                    shard.Waiting.Dequeue();
                    hasAdvanced = true;
                }
            }
        }

        return [.. _shards.Select(static shard => new ShardCut(shard.Included, [.. shard.Decided.Values]))];
    }

    private static void AddStep(Shard shard, ReadOnlySpan<byte> changes, long offset)
    {
        TransactionId? resolved = null;
        bool changesData = false;
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref reader);
            changesData |= change.Keyspace != shard.Staging;
            if (change.Keyspace != shard.Staging)
                continue;
            switch (TransactionStep.KindOf(change, out TransactionId id))
            {
                case TransactionStepKind.Prepare:
                    shard.Waiting.Enqueue(new Step(StepKind.Prepare, id, offset, PrepareRecord.Read(change.Body).Changes.ToArray()));
                    break;
                case TransactionStepKind.Decision:
                    shard.Waiting.Enqueue(new Step(StepKind.Decision, id, offset, Parts: DecisionRecord.Read(change.Body).Parts));
                    break;
                case TransactionStepKind.Resolution:
                    resolved = id;
                    break;
            }
        }

        if (resolved is { } ended)
            shard.Waiting.Enqueue(new Step(changesData ? StepKind.Commit : StepKind.Abort, ended, offset));
    }

    private bool TryInclude(Shard shard, in Step step)
    {
        switch (step.Kind)
        {
            case StepKind.Prepare:
                shard.Prepared[step.Id] = step.Changes!;
                return true;
            case StepKind.Decision:
                return TryDecide(step.Id, step.Parts!);
            case StepKind.Commit:
                return shard.Decided.Remove(step.Id);
            default:
                shard.Prepared.Remove(step.Id);
                shard.Decided.Remove(step.Id);
                return true;
        }
    }

    private bool TryDecide(TransactionId id, PreparedPart[] parts)
    {
        if (Array.Exists(parts, part => _shards[part.Shard].Included < EntryVersion.Offset(part.Version)))
            return false;
        foreach (PreparedPart part in parts)
        {
            if (_shards[part.Shard].Prepared.Remove(id, out byte[]? changes))
                _shards[part.Shard].Decided[id] = changes;
        }

        return true;
    }

    private readonly record struct Step(StepKind Kind, TransactionId Id, long Offset, byte[]? Changes = null, PreparedPart[]? Parts = null);

    private sealed class Shard(long offset, StagingState staging)
    {
        public int? Staging { get; set; } = staging.Keyspace;

        /// <summary>The offset of the last mutation that was added.</summary>
        public long End { get; set; } = offset;

        /// <summary>The offset of the last mutation in the cut.</summary>
        public long Included => Waiting.TryPeek(out Step next) ? next.Offset - 1 : End;

        public Queue<Step> Waiting { get; } = [];

        /// <summary>The changes of the prepare records in the cut whose decisions are not in it.</summary>
        public Dictionary<TransactionId, byte[]> Prepared { get; } = new(staging.Prepared);

        /// <summary>The changes of the other prepare records. Their keys are locked, so their order does not matter.</summary>
        public Dictionary<TransactionId, byte[]> Decided { get; } = [];
    }
}
