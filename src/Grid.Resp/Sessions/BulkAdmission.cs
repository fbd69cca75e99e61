namespace Grid.Resp.Sessions;

/// <summary>Limits a port's commands in flight that have many keys on several shards. Thread-safe.</summary>
/// <remarks>
/// Each is a transaction with most shards. If hundreds start together, they advance in step, repeat their late messages, and all time out.
/// Here they wait in order of arrival instead, and their timeouts start with their turns. A connection has at most one waiting command.
/// </remarks>
internal sealed class BulkAdmission : IDisposable
{
    /// <summary>The number of keys from which a command needs a turn.</summary>
    public const int MinKeys = 32;

    /// <summary>The total cost from which no further command starts.</summary>
    private const int MaxCost = 1536;

    private const int MaxCountedShards = 64;

    /// <summary>This many keys cost about as much as one more shard.</summary>
    private const int KeysPerShard = 8;

    private readonly Lock _lock = new();
    private readonly Queue<ShardCall> _waiting = new();

    /// <summary>Whether each known command has its turn.</summary>
    private readonly Dictionary<ShardCall, bool> _calls = [];

    /// <summary>Resumes connections on another thread, because a command can end under the lock of its own connection.</summary>
    private readonly ITimer _resumption;
    private long _cost;

    /// <summary>Whether the latest command failed. During an outage, waiting for turns would add up the commands' timeouts.</summary>
    private bool _isFailing;

    public BulkAdmission(TimeProvider time) =>
        _resumption = time.CreateTimer(_ => ResumeWaiting(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

    private bool HasRoom => _cost < MaxCost || _isFailing;

    /// <summary>Estimates the work of a command, in shards that it involves.</summary>
    public static int CostOf(int keys) => Math.Min(keys, MaxCountedShards) + (keys / KeysPerShard);

    /// <summary>Returns whether a command may start. Otherwise its connection is resumed when it may.</summary>
    public bool TryEnter(ShardCall call)
    {
        if (call.BulkCost == 0)
            return true;
        lock (_lock)
        {
            if (_calls.TryGetValue(call, out bool hasTurn))
                return hasTurn;
            hasTurn = _waiting.Count == 0 && HasRoom;
            _calls.Add(call, hasTurn);
            if (hasTurn)
                _cost += call.BulkCost;
            else
                _waiting.Enqueue(call);
            return hasTurn;
        }
    }

    /// <summary>Ends a command's turn.</summary>
    public void Exit(ShardCall call, ReadOnlySpan<byte> reply)
    {
        if (call.BulkCost == 0)
            return;
        lock (_lock)
        {
            _calls.Remove(call);
            _cost -= call.BulkCost;
            _isFailing = RespErrors.IsIndeterminate(reply) || reply.StartsWith("-TRYAGAIN"u8) || reply.StartsWith("-NOREPLICAS"u8);
            if (_waiting.Count > 0 && HasRoom)
                _resumption.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }
    }

    public void Dispose() => _resumption.Dispose();

    private void ResumeWaiting()
    {
        while (AdmitNext() is { } call)
            call.Session.Resume();
    }

    private ShardCall? AdmitNext()
    {
        lock (_lock)
        {
            if (!HasRoom || !_waiting.TryDequeue(out ShardCall? call))
                return null;
            _calls[call] = true;
            _cost += call.BulkCost;
            return call;
        }
    }
}
