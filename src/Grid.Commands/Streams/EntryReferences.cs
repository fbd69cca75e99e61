using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>How a command that removes entries treats the consumer groups that still refer to them.</summary>
internal enum ReferencePolicy
{
    /// <summary><c>KEEPREF</c>: a removed entry stays pending.</summary>
    Keep,

    /// <summary><c>DELREF</c>: a removed entry is acknowledged in all groups.</summary>
    Delete,

    /// <summary><c>ACKED</c>: an entry is removed only if every group has read and acknowledged it.</summary>
    Acknowledged,
}

/// <summary>Applies a <see cref="ReferencePolicy"/> to the entries of one stream, during one command.</summary>
internal sealed class EntryReferences
{
    /// <summary>The cost of looking up an entry in one group.</summary>
    private const int StepsPerGroup = 16;

    private readonly Transaction _transaction;
    private readonly ReferencePolicy _policy;
    private readonly List<ConsumerGroup> _groups = [];

    public EntryReferences(Transaction transaction, StreamView stream, ReferencePolicy policy)
    {
        _transaction = transaction;
        _policy = policy;
        Ranks groups = policy == ReferencePolicy.Keep ? default : ConsumerGroup.All(stream);
        for (long rank = groups.First; rank < groups.End; rank++)
        {
            ConsumerGroup group = ConsumerGroup.At(stream, rank);
            _groups.Add(group);
            if (policy == ReferencePolicy.Acknowledged && group.State.LastId < HighestRemovable)
                HighestRemovable = group.State.LastId;
        }
    }

    /// <summary>The ID above which the policy keeps all entries, because a group has not read them.</summary>
    public StreamId HighestRemovable { get; } = StreamId.Max;

    /// <summary>Returns the policy that an argument names, or null.</summary>
    public static ReferencePolicy? PolicyAt(CommandArguments arguments, int index) =>
        arguments.Is(index, "KEEPREF"u8) ? ReferencePolicy.Keep
        : arguments.Is(index, "DELREF"u8) ? ReferencePolicy.Delete
        : arguments.Is(index, "ACKED"u8) ? ReferencePolicy.Acknowledged
        : null;

    /// <summary>Returns whether an entry may be removed, and drops its references if the policy says so. That can shift ranks.</summary>
    public bool TryRelease(StreamId id)
    {
        if (id > HighestRemovable)
            return false;
        _transaction.Spend(1 + ((long)_groups.Count * StepsPerGroup));
        foreach (ConsumerGroup group in _groups)
        {
            if (_policy == ReferencePolicy.Delete)
                group.Acknowledge(id);
            else if (group.DeliveryOf(id) is not null)
                return false;
        }

        return true;
    }
}
