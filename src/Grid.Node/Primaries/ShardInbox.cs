using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Links;

namespace Grid.Node.Primaries;

/// <summary>A work item for a primary: a batch with its token, a replica's acknowledgement, or another shard's message.</summary>
internal readonly record struct ShardWork(
    ReplyToken? Token, PooledBuffer? Request, StrongBox<Acknowledgement>? Acknowledgement = null, byte[]? Message = null);

/// <summary>Queues the work that finds a shard busy, so that one turn, one flush and one commit check serve all of it.</summary>
/// <remarks>Thread-safe. Work that arrives after the term has ended is rejected as not applied.</remarks>
/// <param name="scheduleTurn">Schedules a turn that calls <see cref="Take"/>.</param>
internal sealed class ShardInbox(Action scheduleTurn)
{
    /// <summary>
    /// The queue limit. Beyond it, batches are rejected as overload and other work, which its sender repeats, is dropped.
    /// </summary>
    public const int MaxCount = 8192;

    private readonly Lock _lock = new();
    private Queue<ShardWork> _queue = new();
    private bool _isClosed;
    private volatile bool _isScheduled;

    /// <summary>Whether no work is waiting for a turn.</summary>
    public bool IsEmpty => !_isScheduled;

    /// <summary>Rejects queued and future work.</summary>
    public void Close(string reason)
    {
        Queue<ShardWork> left;
        lock (_lock)
        {
            _isClosed = true;
            left = _queue;
            _queue = new();
        }

        foreach (ShardWork work in left)
            work.Token?.Refuse(work.Request!, BatchStatus.NotPrimary, reason);
    }

    /// <summary>Queues work, or rejects it if the inbox is closed or full.</summary>
    public void Add(in ShardWork work)
    {
        bool isClosed, isQueued, mustSchedule;
        lock (_lock)
        {
            isClosed = _isClosed;
            isQueued = !isClosed && _queue.Count < MaxCount;
            mustSchedule = isQueued && !_isScheduled;
            if (isQueued)
            {
                _queue.Enqueue(work);
                _isScheduled = true;
            }
        }

        if (mustSchedule)
            scheduleTurn();
        else if (isClosed)
            work.Token?.Refuse(work.Request!, BatchStatus.NotPrimary, "The shard's primary has just left this silo.");
        else if (!isQueued)
            work.Token?.Refuse(work.Request!, BatchStatus.Overloaded, "The shard's request queue is full; try again.");
    }

    /// <summary>Schedules a turn even if no work is queued, so that later work queues for it and does not run inline.</summary>
    public void ScheduleTurn()
    {
        lock (_lock)
        {
            if (_isClosed || _isScheduled)
                return;
            _isScheduled = true;
        }

        scheduleTurn();
    }

    /// <summary>Moves up to <paramref name="maxCount"/> items into an empty list, and schedules another turn if items remain.</summary>
    public void Take(List<ShardWork> taken, int maxCount)
    {
        bool hasMore;
        lock (_lock)
        {
            while (taken.Count < maxCount && _queue.TryDequeue(out ShardWork work))
                taken.Add(work);
            _isScheduled = hasMore = _queue.Count > 0;
        }

        if (hasMore)
            scheduleTurn();
    }
}
