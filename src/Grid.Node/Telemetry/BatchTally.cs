using System.Diagnostics;
using System.Runtime.CompilerServices;
using Grid.Formats.Operations;

namespace Grid.Node.Telemetry;

/// <summary>Accumulates a batch's operations, grouped by keyspace, kind and outcome, until its reply is sent.</summary>
/// <remarks>Embedded in the batch's token to avoid an allocation. Not thread-safe.</remarks>
/// <param name="arrivedAt">The <see cref="Stopwatch"/> timestamp of the batch's arrival.</param>
internal struct BatchTally(long arrivedAt)
{
    private const int GroupsInline = 3;

    private Inline _first;
    private List<Group>? _more;
    private int _count;

    public readonly long ArrivedAt => arrivedAt;

    /// <summary>Operations with the same keyspace, kind and outcome.</summary>
    public readonly record struct Group(OperationTally Tally, OperationKind Kind, OperationStatus Status, int Count)
    {
        /// <summary>Returns whether another group differs only in its count.</summary>
        public bool IsLike(in Group other) => Tally == other.Tally && Kind == other.Kind && Status == other.Status;
    }

    /// <summary>The time since the batch arrived.</summary>
    public readonly TimeSpan Elapsed => Stopwatch.GetElapsedTime(arrivedAt);

    /// <summary>The number of groups.</summary>
    public readonly int Count => _count;

    /// <summary>The group at an index.</summary>
    public readonly Group this[int place] => place < GroupsInline ? _first[place] : _more![place - GroupsInline];

    /// <summary>Adds executed operations.</summary>
    public void Add(in Group group)
    {
        for (int i = 0; i < Math.Min(_count, GroupsInline); i++)
        {
            Group there = _first[i];
            if (!there.IsLike(group))
                continue;
            _first[i] = there with { Count = there.Count + group.Count };
            return;
        }

        if (_count < GroupsInline)
            _first[_count] = group;
        else
            (_more ??= []).Add(group);
        _count++;
    }

    [InlineArray(GroupsInline)]
    private struct Inline
    {
        private Group _group;
    }
}
