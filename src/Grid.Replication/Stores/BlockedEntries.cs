using Grid.Formats.Stores;

namespace Grid.Replication.Stores;

/// <summary>The attempts to store an entry that a foreign key or a unique constraint blocks.</summary>
internal sealed class BlockedAttempts
{
    private const int MaxRounds = 200;
    private const int MaxIdleRounds = 2;

    private long _progress = -1;
    private int _rounds;
    private int _idleRounds;

    /// <summary>The shard's version when the latest attempt began.</summary>
    public ulong Version { get; set; }

    /// <summary>Whether the entry has failed in a batch of its own, so that it is the one at fault.</summary>
    public bool HasFailedAlone { get; set; }

    /// <summary>Whether no earlier write of another key can still unblock the entry.</summary>
    public bool IsExhausted => _idleRounds >= MaxIdleRounds || _rounds >= MaxRounds;

    /// <summary>Counts a round in which all related entries have had an attempt.</summary>
    public void CountRound(long progress)
    {
        _rounds++;
        _idleRounds = progress == _progress ? _idleRounds + 1 : 0;
        _progress = progress;
    }
}

/// <summary>Retries blocked entries in rounds, so that a child follows its parent even if another shard or keyspace has the parent.</summary>
internal sealed class BlockedEntries(ShardStores stores, BackedShard backing)
{
    private const int RetryDelayMs = 250;

    /// <summary>The attempts that were blocked before the next barrier. Another shard's round may have released their entries.</summary>
    private readonly HashSet<BlockedAttempts> _next = [];
    private BlockedAttempts[] _covered = [];
    private StoreBarrier? _barrier;
    private ulong _barrierVersion;
    private long _retryAtMs;

    /// <summary>The number of entries that were stored after they had been blocked.</summary>
    public long Progress { get; private set; }

    public void Add(UnsavedEntry entry, ulong attemptVersion, bool isAlone)
    {
        entry.Blocked ??= new BlockedAttempts();
        entry.Blocked.Version = attemptVersion;
        entry.Blocked.HasFailedAlone |= isAlone;
        _next.Add(entry.Blocked);
        backing.Unsaved.Blocked.AddLast(entry.Node);
    }

    public void OnStored(UnsavedEntry entry)
    {
        Progress += entry.Blocked is null ? 0 : 1;
        entry.Blocked = null;
    }

    /// <summary>Ends the current round if its barrier has ended, and begins the next.</summary>
    public void Continue(long nowMs)
    {
        if (_barrier is { HasEnded: true } ended)
        {
            foreach (BlockedAttempts attempts in ended.Error is null ? _covered : [])
                attempts.CountRound(ended.Progress);
            _retryAtMs = ended.Error is null ? nowMs : nowMs + RetryDelayMs;
            _barrier = null;
            Release(_barrierVersion);
        }

        if (_barrier is not null || _next.Count == 0 || nowMs < _retryAtMs)
            return;
        _covered = [.. _next];
        _next.Clear();
        _barrierVersion = stores.Marks.NextWrite.Version;
        stores.Gateway!.Await(_barrier = new StoreBarrier(backing.Name, BarrierKind.Attempts));
    }

    /// <summary>Queues the entries that have had no attempt after a version.</summary>
    public void Release(ulong version)
    {
        foreach (UnsavedEntry entry in backing.Unsaved.Blocked.Where(entry => entry.Blocked!.Version <= version).ToArray())
        {
            if (entry.Blocked!.HasFailedAlone)
                UnsavedEntries.MoveTo(backing.Unsaved.Suspects, entry);
            else
                backing.Behind.Prioritize(entry);
        }
    }
}
