namespace Grid.Node.Pairs;

/// <summary>Collects the primaries of a lane that have new mutations, and decides once for all of them when they send.</summary>
/// <remarks>
/// An item costs a step on the replica and two on the primary, however few mutations it has. Each shard therefore sends one item for
/// all the batches of a read. While all replicas are still working on a group of writes, the mutations stay in their logs for longer.
/// This changes only when mutations are sent, so it can't affect safety.
/// There is no timer, because every call ends with a response or a failure. Thread-safe.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="areReplicasBusy">Whether every line has a group in flight. After that ends, the lane must call <see cref="SendDue"/>.</param>
internal sealed class GroupCommit(TimeProvider time, Func<bool> areReplicasBusy)
{
    /// <summary>The number of items with mutations from which a call is a group. A lane with less load never waits.</summary>
    public const int MinItems = 8;

    /// <summary>The wait after which the next write starts another call, so that a long round trip has several in flight.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new();

    /// <summary>At most one action for each primary.</summary>
    private List<Action> _waiting = [];

    /// <summary>The list for the next group, or null while a thread is sending from it.</summary>
    private List<Action>? _spare;
    private long? _waitingSince;

    /// <summary>Adds a primary that is not in the next group yet. The caller must then flush the lane.</summary>
    /// <param name="send">Queues all its unsent mutations on their lines. It is called on any thread, and must not block or throw.</param>
    public void Join(Action send)
    {
        lock (_lock)
            _waiting.Add(send);
    }

    /// <summary>Lets the waiting shards send, unless they must keep waiting. The caller must then flush the lines.</summary>
    public void SendDue()
    {
        List<Action> due;
        lock (_lock)
        {
            if (_waiting.Count == 0 || MustWait())
                return;
            due = _waiting;
            _waiting = Interlocked.Exchange(ref _spare, null) ?? [];
            _waitingSince = null;
        }

        foreach (Action send in due)
            send();
        due.Clear();
        Volatile.Write(ref _spare, due);
    }

    private bool MustWait() => areReplicasBusy() && time.GetElapsedTime(_waitingSince ??= time.GetTimestamp()) < MaxWait;
}
