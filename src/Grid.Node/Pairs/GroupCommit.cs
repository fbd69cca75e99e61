using Grid.Transport;

namespace Grid.Node.Pairs;

/// <summary>Leaves the new mutations of a lane in their logs while all its replicas are still working on a group of writes.</summary>
/// <remarks>
/// An item costs a step on the replica and two on the primary, however few mutations it has. Under load, each shard therefore sends one
/// item for all the batches that arrived during the previous call. This changes only when mutations are sent, so it can't affect safety.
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
    private readonly HashSet<Action> _waiting = new(ReferenceEqualityComparer.Instance);
    private long _waitingSince;

    private bool MustWait => areReplicasBusy() && (_waiting.Count == 0 || time.GetElapsedTime(_waitingSince) < MaxWait);

    /// <summary>Adds a primary to the next group. It must pass the same delegate each time.</summary>
    /// <param name="send">Sends all its unsent mutations. It is called on any thread, and must not block or throw.</param>
    /// <returns>False if the caller must send now.</returns>
    public bool TryJoin(Action send)
    {
        lock (_lock)
        {
            if (!MustWait)
                return false;
            if (_waiting.Count == 0)
                _waitingSince = time.GetTimestamp();
            _waiting.Add(send);
            return true;
        }
    }

    /// <summary>Lets the waiting shards send, unless they must keep waiting.</summary>
    public void SendDue()
    {
        Action[] due;
        lock (_lock)
        {
            if (_waiting.Count == 0 || MustWait)
                return;
            due = [.. _waiting];
            _waiting.Clear();
        }

        using FlushScope scope = FlushScope.Begin();
        foreach (Action send in due)
            send();
    }
}
