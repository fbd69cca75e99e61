using System.Diagnostics;
using Grid.Client.Routing;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;
using Grid.Node.Time;
using Grid.Replication.Capacity;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Silo;
using Grid.Storage;

namespace Grid.Testing;

/// <summary>
/// Hosts the <see cref="ShardPrimary"/> of a shard that has no replicas. Record writes and disk flushes succeed at once. Not thread-safe.
/// </summary>
internal sealed class InProcessShard : IPrimaryOutput, IDisposable
{
    public const string Silo = "in-process";

    private readonly ShardCopy _copy;
    private readonly ShardPrimary _primary;
    private ShardRecord? _recordToWrite;
    private int _heldRequests;

    public InProcessShard(
        int shard, PagePool pages, PrimaryOptions options, GridSettings settings, CommandHost commands, CapacityLedger ledger, Action wake,
        IShardMessenger others, Instant now)
    {
        Guid lineage = Guid.NewGuid();
        _copy = new ShardCopy(shard, new CopyName(Silo, Guid.NewGuid()), pages) { State = CopyState.Complete, Lineage = lineage };
        ShardRecord record = ShardRecord.Fresh(shard, lineage, Guid.NewGuid()).WithPrimary(_copy.Name, 1, [], Guid.NewGuid());
        _primary = new ShardPrimary(_copy, _copy.TakeOwnership(), record, options, SiloEntropy.Instance, this) { CommandHost = commands };
        _primary.ServeOnlyOwnKeys(settings.Current.ShardCount, ShardHash.Shard, () => settings.Current.Routing);
        _primary.ShareLimits(ledger, wake);
        _primary.ConnectShards(others);
        _primary.Start([Silo], now);
        CompleteEffects(now);
    }

    /// <summary>Whether a request is waiting for a later tick or write.</summary>
    public bool HoldsRequests => _heldRequests > 0;

    public long CountEntries(string keyspace) => _copy.Store.Find(keyspace)?.Entries ?? 0;

    public Task<PooledBuffer> ExecuteAsync(PooledBuffer request, Instant now)
    {
        TaskCompletionSource<PooledBuffer> reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Tick(now);
        _heldRequests++;
        _primary.Execute(reply, request, now);

        // A keyspace's idle time starts with its first tick, which must precede the next jump of the clock.
        Tick(now);
        return reply.Task;
    }

    /// <summary>Handles a transaction's message from another shard.</summary>
    public void Receive(byte[] message, Instant now)
    {
        Tick(now);
        _primary.OnMessage(message, now);
        Tick(now);
    }

    public void BuildIndexes(IReadOnlyDictionary<string, IndexDefinition[]> definitions)
    {
        while (_copy.Store.UpdateIndexes(definitions, maxEntries: 1024))
        {
        }
    }

    public void Tick(Instant now)
    {
        _primary.OnMajorityAnswered(now.MonotonicMs, now);
        _primary.Tick(now);
        CompleteEffects(now);
    }

    public void Reconfigure(PrimaryOptions options, Instant now)
    {
        Tick(now);
        _primary.Reconfigure(options, now);
        Tick(now);
    }

    public void Dispose()
    {
        _primary.StepDown("the grid was disposed");
        _copy.Dispose();
    }

    void IPrimaryOutput.Reply(object token, PooledBuffer reply)
    {
        _heldRequests--;
        ((TaskCompletionSource<PooledBuffer>)token).SetResult(reply.HandOver());
    }

    void IPrimaryOutput.WriteRecord(ShardRecord record) => _recordToWrite = record;

    void IPrimaryOutput.StepDown(string reason)
    {
    }

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details)
    {
    }

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item) => throw NoReplicas();

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies) => throw NoReplicas();

    void IPrimaryOutput.RequestSync(long request) => throw NoReplicas();

    void IPrimaryOutput.ReleaseSync() => throw NoReplicas();

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => throw NoReplicas();

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => throw NoReplicas();

    void IPrimaryOutput.CancelSnapshot(long snapshotId) => throw NoReplicas();

    void IPrimaryOutput.StartReplica(string silo, long endedAttach) => throw NoReplicas();

    void IPrimaryOutput.AbandonLink(string silo) => throw NoReplicas();

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details) => throw NoReplicas();

    private static UnreachableException NoReplicas() => new("An in-process shard has no replicas.");

    /// <summary>Reports the outcome of effects after the step that requested them, because an effect must not reenter the primary.</summary>
    private void CompleteEffects(Instant now)
    {
        _copy.Persisted = _primary.LogEnd;
        _primary.OnPersisted(now);
        while (_recordToWrite is { } record)
        {
            _recordToWrite = null;
            _primary.OnRecordWritten(RecordOutcome.Written, record, now);
        }
    }
}
