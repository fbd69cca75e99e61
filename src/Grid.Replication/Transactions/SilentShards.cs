using Grid.Formats.Transactions;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>
/// Finds the shards that do not respond. Once that has lasted as long as an operation would wait, the operation fails at once, because its
/// wait would hold up its client's other operations on this shard.
/// </summary>
/// <remarks>
/// A shard that makes a request wait for a key sends nothing either, so the verdict comes from probes: fetches without keys, which never
/// wait. It only rejects undecided operations, so a wrong one is safe.
/// </remarks>
internal sealed class SilentShards(LockTable locks)
{
    /// <summary>With the backoff of the probes, no shard counts as silent within 5 s, which is longer than a failover.</summary>
    private const int ProbeAfterMs = 3400, MaxProbes = 3;

    private readonly Dictionary<int, Suspect> _suspects = [];

    public bool IsEmpty => _suspects.Count == 0;

    /// <summary>Returns whether a shard has been silent for at least <paramref name="maxWaitMs"/>.</summary>
    public bool Contains(int shard, int maxWaitMs) =>
        _suspects.TryGetValue(shard, out Suspect? suspect) && suspect.Probes > MaxProbes && suspect.SilentMs >= maxWaitMs;

    /// <summary>Returns whether a shard has missed a probe, which takes about 3.5 s.</summary>
    public bool IsUnresponsive(int shard) => _suspects.GetValueOrDefault(shard)?.Probes > 1;

    /// <summary>Returns the lock for which an owner waits if its home is silent, or otherwise null.</summary>
    public LockOwner? FindBlocker(LockOwner owner, int maxWaitMs) =>
        !IsEmpty && !owner.IsGranted && locks.FindBlocker(owner) is { } blocker && Contains(blocker.Id.Home, maxWaitMs) ? blocker : null;

    /// <summary>Returns whether a call waits for a silent shard, or for a lock that such a shard must decide.</summary>
    public bool Blocks(CrossShardCall call) =>
        !IsEmpty && (call.Peers.FindSilent(this, call.Run.MaxWaitMs) is not null || FindBlocker(call, call.Run.MaxWaitMs) is not null);

    /// <summary>Reports that a message to a shard had to be repeated. The shard is observed until its next message.</summary>
    public void OnAwaited(int shard, Instant now)
    {
        if (!_suspects.ContainsKey(shard))
            _suspects.Add(shard, new Suspect(now));
    }

    public void OnMessage(int shard) => _suspects.Remove(shard);

    /// <summary>Sends the probes that are due. They are counted, so that a pause of this silo does not make a shard silent.</summary>
    public void Tick(Outbox outbox, Instant now)
    {
        foreach ((int shard, Suspect suspect) in _suspects)
        {
            suspect.SilentMs = now.MonotonicMs - suspect.SinceMs;
            if (suspect.SilentMs < ProbeAfterMs)
            {
                suspect.Timer = new ResendTimer(now);
            }
            else if (suspect.Timer.TryFire(now))
            {
                suspect.Probes++;
                outbox.Send(shard, new TransactionMessage(TransactionMessageKind.Fetch, locks.NextOwner(now).Id) { Round = 1 });
            }
        }
    }

    private sealed class Suspect(Instant now)
    {
        public ResendTimer Timer = new(now);

        public long SinceMs { get; } = now.MonotonicMs;

        public long SilentMs { get; set; }

        public int Probes { get; set; }
    }
}
