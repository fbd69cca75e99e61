namespace Grid.Resp.Sessions;

/// <summary>Recognizes the changes that a connection with NOLOOP has made itself, by the versions of their mutations. Thread-safe.</summary>
/// <remarks>
/// The feed can report a change before the write's reply arrives, so the answer may have to wait for the writes in flight to that shard. A
/// change that is not recognized is reported, which is always safe.
/// </remarks>
internal sealed class OwnWrites
{
    /// <summary>Several full pipelines. The feed has caught up with a write before its reply is released.</summary>
    private const int MaxRemembered = 4 * RespServer.MaxPipelineDepth;

    private readonly Lock _lock = new();
    private readonly Dictionary<ShardCall, TaskCompletionSource<ulong>> _inFlight = [];
    private readonly HashSet<(int Shard, ulong Version)> _written = [];
    private readonly Queue<(int Shard, ulong Version)> _order = new();
    private readonly HashSet<Task> _undecided = [];

    /// <summary>Completes when all changes so far have been recognized or reported.</summary>
    public Task Decided
    {
        get
        {
            lock (_lock)
                return Task.WhenAll(_undecided);
        }
    }

    public void OnStarted(ShardCall write)
    {
        lock (_lock)
            _inFlight.Add(write, new TaskCompletionSource<ulong>());
    }

    public void OnCompleted(ShardCall write)
    {
        TaskCompletionSource<ulong>? version;
        lock (_lock)
        {
            if (!_inFlight.Remove(write, out version))
                return;
            if (write.WrittenVersion != 0 && _written.Add((write.Shard, write.WrittenVersion)))
                _order.Enqueue((write.Shard, write.WrittenVersion));
            if (_order.Count > MaxRemembered)
                _written.Remove(_order.Dequeue());
        }

        version.SetResult(write.WrittenVersion);
    }

    /// <summary>Calls <paramref name="report"/>, now or later, unless the connection has written a version.</summary>
    public void ReportIfForeign(int shard, ulong version, Action report)
    {
        Task<ulong>[] candidates;
        lock (_lock)
        {
            if (_written.Contains((shard, version)))
                return;
            _undecided.RemoveWhere(static decision => decision.IsCompleted);
            candidates = [.. _inFlight.Where(write => write.Key.Shard == shard).Select(static write => write.Value.Task)];
            if (candidates.Length > 0 && _undecided.Count < RespServer.MaxPipelineDepth)
            {
                // A write in flight cannot complete while the lock is held, so the report does not run under it.
                _undecided.Add(DecideAsync());
                return;
            }
        }

        report();

        async Task DecideAsync()
        {
            ulong[] written = await Task.WhenAll(candidates).ConfigureAwait(false);
            if (!written.Contains(version))
                report();
        }
    }
}
