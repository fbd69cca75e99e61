using Grid.Client;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>One bank and one queue, with the recorded results of the calls on them.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="keyspace">The keyspace.</param>
/// <param name="number">The group's number.</param>
/// <param name="hasHashTag">Whether all keys are in one shard.</param>
/// <param name="durability">The durability of writes.</param>
internal sealed class AtomicGroup(string keyspace, int number, bool hasHashTag, Durability durability)
{
    private const int Accounts = 5;
    private const int MaxAmount = 100;
    private const int MaxUnexpected = 5;

    private readonly Lock _lock = new();
    private readonly CallOptions _options = new() { Durability = durability };
    private readonly List<long> _totals = [], _pushed = [], _maybePushed = [], _popped = [];
    private readonly HashSet<string> _unexpected = [];
    private long _lastElement, _transfers, _unknownTransfers;
    private int _unknownPops;
    private long? _finalCount;
    private bool _isDrained;

    /// <summary>The exceptions that the client's contract does not allow. Read this after the last call.</summary>
    public IEnumerable<string> Unexpected => _unexpected;

    /// <inheritdoc cref="PacedCallers.Failed"/>
    public long Failed { get; private set; }

    /// <summary>The bank's history. Read this after the last call.</summary>
    public BankHistory Bank => new($"bank {number}", _transfers, _unknownTransfers, _totals, _finalCount);

    /// <summary>The queue's history. Read this after the last call.</summary>
    public QueueHistory Queue => new($"queue {number}", _pushed, _maybePushed, _popped, _unknownPops, _isDrained);

    /// <summary>Makes one random call. Pushes outnumber pops, so that full syncs have elements to carry.</summary>
    public Task CallAsync(IGrid grid, Random random) => random.Next(10) switch
    {
        < 4 => TransferAsync(grid, random.Next(Accounts), random.Next(Accounts), random.Next(1, MaxAmount)),
        4 => AuditAsync(grid),
        < 8 => PushAsync(grid, Interlocked.Increment(ref _lastElement)),
        _ => PopAsync(grid),
    };

    /// <summary>Reads the final balances and drains the queue. No other call may be in flight.</summary>
    /// <returns>Whether both succeeded.</returns>
    public async Task<bool> TryFinishAsync(IGrid grid)
    {
        _finalCount = await AuditAsync(grid).ConfigureAwait(false);

        // A queue cannot hold more than was pushed, unless it repeats elements, which the checker then reports.
        for (long left = _lastElement; _finalCount is not null && left >= 0 && !_isDrained; left--)
        {
            if (await PopAsync(grid).ConfigureAwait(false) is not { } wasFound)
                return false;
            _isDrained = !wasFound;
        }

        return _finalCount is not null;
    }

    private string KeyOf(object name) => hasHashTag ? $"{{{number}}}:{name}" : $"{number}:{name}";

    private GridList<long> QueueOf(IGrid grid) => grid.GetKeyspace(keyspace).GetList<long>(KeyOf("queue"));

    private Task<bool> TransferAsync(IGrid grid, int from, int to, long amount)
    {
        IKeyspace<string, long> accounts = grid.GetKeyspace<string, long>(keyspace);
        GridBatch batch = new();
        batch.Increment(accounts, KeyOf(from), -amount);
        batch.Increment(accounts, KeyOf("transfers"));
        batch.Increment(accounts, KeyOf(to), amount);
        return RecordAsync(() => batch.ExecuteAsync(_options), _ => _transfers++, () => _unknownTransfers++);
    }

    /// <returns>The number of transfers, or null if the read failed.</returns>
    private async Task<long?> AuditAsync(IGrid grid)
    {
        IKeyspace<string, long> accounts = grid.GetKeyspace<string, long>(keyspace);
        GridBatch batch = new();
        GridBatchValue<GridValue<long>>[] balances = [.. Enumerable.Range(0, Accounts).Select(account => batch.Get(accounts, KeyOf(account)))];
        GridBatchValue<GridValue<long>> count = batch.Get(accounts, KeyOf("transfers"));
        bool isRead = await RecordAsync(() => batch.ExecuteAsync(), _ => _totals.Add(balances.Sum(ValueOf))).ConfigureAwait(false);
        return isRead ? ValueOf(count) : null;

        static long ValueOf(GridBatchValue<GridValue<long>> read) => read.Value.Found ? read.Value.Value : 0;
    }

    private Task<bool> PushAsync(IGrid grid, long element) =>
        RecordAsync(() => QueueOf(grid).PushAsync(element, options: _options), _ => _pushed.Add(element), () => _maybePushed.Add(element));

    /// <returns>Whether there was an element, or null if the call failed.</returns>
    private async Task<bool?> PopAsync(IGrid grid)
    {
        bool? wasFound = null;
        await RecordAsync(() => QueueOf(grid).PopAsync(options: _options), OnPopped, () => _unknownPops++).ConfigureAwait(false);
        return wasFound;

        void OnPopped(GridValue<long> element)
        {
            wasFound = element.Found;
            if (element.Found)
                _popped.Add(element.Value);
        }
    }

    /// <summary>A call that the client reports as not applied is not recorded, so the checker detects it if it took effect anyway.</summary>
    /// <returns>Whether the call succeeded.</returns>
    private async Task<bool> RecordAsync<T>(Func<ValueTask<T>> call, Action<T> onSuccess, Action? onUnknown = null)
    {
        try
        {
            T result = await call().ConfigureAwait(false);
            lock (_lock)
                onSuccess(result);
            return true;
        }
        catch (Exception failure)
        {
            lock (_lock)
            {
                Failed++;
                if (!CallRecorder.IsRefusal(failure))
                    onUnknown?.Invoke();
                if (!CallRecorder.IsRefusal(failure) && failure is not GridIndeterminateException && _unexpected.Count < MaxUnexpected)
                    _unexpected.Add($"{failure.GetType().Name}: {failure.Message}");
            }

            return false;
        }
    }
}
