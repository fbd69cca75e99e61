using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;

namespace Grid.Replication.Transactions;

/// <summary>The undecided calls of a home. It makes the operations that must not overtake them wait.</summary>
internal sealed class RunningCalls(PrimaryTerm term)
{
    /// <summary>Further calls wait in their batches.</summary>
    public const int MaxCalls = 1024;

    /// <summary>How many times the size at which no more calls start the running ones may grow to.</summary>
    private const int MaxGrowth = 8;

    private readonly Dictionary<TransactionId, CrossShardCall> _calls = [];
    private long _bytes;
    private int _wideCalls;
    private bool _isAwaited;

    public bool IsEmpty => _calls.Count == 0;

    /// <summary>Whether a call has ended that a batch may be waiting for.</summary>
    public bool WakesBatches { get; set; }

    public CrossShardCall? Find(TransactionId id) => _calls.GetValueOrDefault(id);

    public CrossShardCall[] ToArray() => [.. _calls.Values];

    public void Add(CrossShardCall call)
    {
        _calls.Add(call.Id, call);
        _bytes += call.Bytes;
        _wideCalls += call.IsWide ? 1 : 0;
    }

    public void Remove(CrossShardCall call)
    {
        _calls.Remove(call.Id);
        _bytes -= call.Bytes;
        _wideCalls -= call.IsWide ? 1 : 0;
        (WakesBatches, _isAwaited) = (WakesBatches || _isAwaited, false);
    }

    /// <summary>Counts memory that a call holds. If the other calls already hold too much, writes a rejection and returns false.</summary>
    public bool TryGrow(CrossShardCall call, long bytes)
    {
        (call.Bytes, _bytes) = (call.Bytes + bytes, _bytes + bytes);
        if (_bytes - call.Bytes <= MaxGrowth * term.Options.UncommittedBytesMax)
            return true;
        call.Run.AnswerOverloaded($"the transactions of shard {term.Copy.Shard} hold {_bytes >> 20} MiB: retry later, or run fewer at a time");
        return false;
    }

    public void OnSessionEvicted(ulong client)
    {
        foreach (CrossShardCall call in _calls.Values)
            call.HasLostSession |= call.Run.Header.Client == client;
    }

    /// <summary>Holds a duplicate until the calls of its batch have ended. Returns false if none is running.</summary>
    public bool TryHold(DuplicateBatch duplicate) => _calls.Values
        .FirstOrDefault(call => (call.Run.Header.Client, call.Run.Header.Number) == (duplicate.Client, duplicate.Number))
        ?.Batch.TryHold(duplicate) is true;

    /// <summary>Returns whether another call may start. Otherwise makes the batch wait.</summary>
    public bool HasCapacity(ref BatchRun run) => (_calls.Count < MaxCalls && _bytes <= term.Options.UncommittedBytesMax) || Wait(ref run);

    /// <summary>
    /// Returns whether an operation may run. Otherwise makes the batch wait. A retry waits for its first execution, whose outcome the session
    /// then has (invariant T7). An operation whose keys its client doesn't know is ordered with the calls of that client,
    /// except for those that the client has ordered itself.
    /// </summary>
    public bool TryPass(ref BatchRun run, in Operation operation)
    {
        bool isWide = CrossShardCall.HasWideScope(operation);
        if (!run.Header.Repeats && !isWide && _wideCalls == 0)
            return true;
        foreach (CrossShardCall call in _calls.Values)
        {
            bool isRetry = run.Header.Repeats && call.Number == operation.Number;
            bool isOrdered = (isWide || call.IsWide) && !call.IsIndependent && operation.Scope != OperationScope.Independent;
            if (call.Run.Header.Client == run.Header.Client && (isRetry || isOrdered))
                return Wait(ref run);
        }

        return true;
    }

    /// <summary>The operation gives up its keys, because the calls that it waits for may need them.</summary>
    private bool Wait(ref BatchRun run)
    {
        if (run.Waiter is not null)
            term.Locks.Release(run.Waiter);
        run.Waiter = null;
        _isAwaited = run.MustWait = run.HasYielded = true;
        return false;
    }
}
