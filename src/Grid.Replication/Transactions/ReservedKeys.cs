using Grid.Commands.Batches;
using Grid.Commands.Transactions;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>The keys that clients' interactive transactions have reserved. Younger writers wait for them, as for any intent to read.</summary>
/// <remarks>A reservation is never pinned, because its transaction commits as an older owner. It can therefore time out.</remarks>
internal sealed class ReservedKeys(LockTable locks)
{
    /// <summary>Further requests have no effect.</summary>
    private const int MaxRequests = 65_536;

    private readonly Dictionary<long, Holder> _holders = [];
    private int _requests;

    public bool IsEmpty => _holders.Count == 0;

    public void Apply(KeyReservation request, Instant now)
    {
        if (request.DurationMs == 0)
        {
            Release(request.Owner);
            return;
        }

        if (_requests >= MaxRequests)
            return;
        if (!_holders.TryGetValue(request.Owner, out Holder? holder))
            _holders.Add(request.Owner, holder = new Holder(new LockOwner(locks.NextOwner(now).Id, request.StartedMs, now.MonotonicMs)));
        holder.EndsAtMs = Math.Min(now.MonotonicMs + request.DurationMs, holder.Owner.SinceMs + PriorityCommands.MaxReservationAgeMs);
        holder.Requests++;
        _requests++;
        locks.ClaimToRead(holder.Owner, request.Keyspace, request.KeyHash);
    }

    public void Tick(Instant now)
    {
        foreach ((long owner, Holder holder) in _holders)
        {
            if (now.MonotonicMs >= holder.EndsAtMs)
                Release(owner);
        }
    }

    private void Release(long owner)
    {
        if (!_holders.Remove(owner, out Holder? holder))
            return;
        _requests -= holder.Requests;
        locks.Release(holder.Owner);
    }

    private sealed class Holder(LockOwner owner)
    {
        public LockOwner Owner => owner;

        public long EndsAtMs { get; set; }

        public int Requests { get; set; }
    }
}
