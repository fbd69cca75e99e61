using Grid.Formats.Operations;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>Keeps the results of operations without effect in the primary's memory, until their clients have settled them.</summary>
/// <remarks>
/// A retry executes such an operation again, unless a later operation of its client has overtaken it. Before that happens, a later write
/// moves the result to the <see cref="ResultLog"/>, and a later read waits for the earlier reply. Dropping a result is always safe: an
/// overtaken retry then fails.
/// </remarks>
internal sealed class RetainedResults(PrimaryTerm term, ResultLog log, Func<long, bool> hasMemoryFor)
{
    /// <summary>The maximum size of one client's results.</summary>
    public const int MaxClientBytes = 4 << 20;

    /// <summary>A client that lacks a reply resends its batch much sooner, which renews the results.</summary>
    private const int LifetimeMs = 5000;

    private const int MaxShardBytes = 16 << 20;

    /// <summary>All primaries share the budget's counter, so smaller changes wait for the next sweep.</summary>
    private const int ReportBytes = 64 << 10;
    private const int SweepIntervalMs = 1000;

    private readonly Dictionary<ulong, Client> _clients = [];
    private readonly List<int> _preceding = [];
    private long _bytes;
    private long _reportedBytes;
    private long _nextSweepMs = long.MinValue;

    /// <summary>Returns whether a retry must keep the operation's order. A page of a scan or query may show later writes.</summary>
    public static bool IsOrdered(in Operation operation) => !operation.Key.IsEmpty
        ? operation.Kind is not (OperationKind.Scan or OperationKind.Changes)
        : operation.Kind == OperationKind.Clear;

    /// <summary>Returns the results that a batch's client has not settled, or null if there are none.</summary>
    public UnsettledResults? Of(in BatchRun run) => Find(run)?.Results is { Count: > 0 } results ? results : null;

    /// <summary>Keeps the result of an operation that has changed nothing, unless it is a rejection that a retry could avoid.</summary>
    public void Add(ref BatchRun run, in Operation operation, ReadOnlySpan<byte> result)
    {
        bool isFinal = (OperationStatus)result[0] is <= OperationStatus.Overflow or OperationStatus.Invalid;
        if (operation.Number == 0 || !isFinal || !IsOrdered(operation) || Open(run) is not { } client)
            return;
        var keys = OperationKeys.Of(operation, KeyHash.Compute(operation.Key), run.OtherKeys);
        FollowEarlierReplies(ref run, client, keys);
        if (!HasRoom(client.Results, result.Length))
            return;
        client.Results.Add(keys, result);
        Recount(client);
    }

    /// <summary>Logs the results that a write is about to overtake.</summary>
    public void BeforeWrite(in BatchRun run, PrimaryKeyspace keyspace, in OperationKeys write)
    {
        bool isWide = write.Others == OtherKeys.All;
        if ((isWide ? Open(run) : Find(run)) is not { } client)
            return;
        if (isWide)
            client.LastWideWrite = write.Number;
        UnsettledResults results = client.Results;
        if (!results.MayPrecede(write))
            return;

        // A new primary can have only a prefix of the log, so the oldest result comes first.
        results.FindPreceding(write, _preceding);
        for (int i = _preceding.Count - 1; i >= 0; i--)
            log.Append(run, keyspace, results.KeysAt(_preceding[i]), results.ResultAt(_preceding[i]));
        foreach (int index in _preceding)
            results.RemoveAt(index);
        Recount(client);
    }

    /// <summary>Drops the result of an operation that is executed again, and the later ones, which would be older than its new one.</summary>
    public void BeforeRetry(in BatchRun run, long number)
    {
        if (Find(run) is not { } client)
            return;
        client.Results.RemoveFrom(number);
        Recount(client);
    }

    /// <summary>Notes the offset for whose commit a batch's reply waits.</summary>
    public void OnExecuted(in BatchRun run)
    {
        if (_clients.TryGetValue(run.Header.Client, out Client? client))
            client.Observed = Math.Max(client.Observed, run.Observed);
    }

    /// <summary>Releases the memory of idle clients.</summary>
    public void Tick(long nowMs)
    {
        if (nowMs < _nextSweepMs)
            return;
        _nextSweepMs = nowMs + SweepIntervalMs;
        log.EvictIdle(nowMs);
        foreach ((ulong id, Client client) in _clients)
        {
            client.Results.TrimExcess();
            if (nowMs - client.UsedAtMs < LifetimeMs || client.Observed > term.Committed)
                continue;
            _bytes -= client.CountedBytes;
            _clients.Remove(id);
        }

        Report();
    }

    /// <summary>Drops all results at the end of the term.</summary>
    public void Release()
    {
        _clients.Clear();
        _bytes = 0;
        Report();
    }

    private void Report()
    {
        long bytes = term.IsOver ? 0 : _bytes;
        term.Copy.SessionBudget?.AddResults(bytes - _reportedBytes);
        _reportedBytes = bytes;
    }

    /// <summary>A client that has the later of two results for a key can no longer execute the earlier operation again.</summary>
    private void FollowEarlierReplies(ref BatchRun run, Client client, in OperationKeys keys)
    {
        ref readonly RequestHeader header = ref run.Header;
        long awaited = Math.Max(client.Observed, run.Session?.UsedAt ?? 0);
        if (header.AcknowledgedBelow >= header.Number || awaited <= Math.Max(term.Committed, run.Observed))
            return;
        bool isWide = keys.Others == OtherKeys.All || client.LastWideWrite >= header.SettledBelow;
        if (isWide || client.Results.MayPrecede(keys with { Number = header.FirstOperation }))
            run.Observe(awaited);
    }

    private bool HasRoom(UnsettledResults results, int bytes) =>
        results.Count < term.Options.SessionEntriesMax
        && results.Bytes + bytes <= MaxClientBytes
        && _bytes + bytes <= MaxShardBytes
        && (term.Copy.SessionBudget is not { } budget || budget.ResultBytes + bytes <= budget.MaxResultBytes)
        && hasMemoryFor(4L * (results.Bytes + bytes));

    private Client? Find(in BatchRun run)
    {
        if (!_clients.TryGetValue(run.Header.Client, out Client? client))
            return null;
        client.Results.RemoveBelow(run.Header.SettledBelow);
        Recount(client);
        return client;
    }

    private Client? Open(in BatchRun run)
    {
        Client? client = Find(run);
        if (client is null && _clients.Count < term.Options.ClientsMax)
            _clients.Add(run.Header.Client, client = new Client());
        client?.UsedAtMs = run.Now.MonotonicMs;
        return client;
    }

    private void Recount(Client client)
    {
        _bytes += client.Results.Bytes - client.CountedBytes;
        client.CountedBytes = client.Results.Bytes;
        if (Math.Abs(_bytes - _reportedBytes) >= ReportBytes)
            Report();
    }

    private sealed class Client
    {
        public UnsettledResults Results { get; } = new();

        /// <summary>The client's part of the shard's total size.</summary>
        public int CountedBytes { get; set; }

        public long UsedAtMs { get; set; }

        /// <summary>The highest offset that a reply to the client has depended on.</summary>
        public long Observed { get; set; }

        /// <summary>The number of the latest write that is ordered with all keys.</summary>
        public long LastWideWrite { get; set; } = -1;
    }
}
