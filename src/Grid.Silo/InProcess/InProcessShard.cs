using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Node;
using Grid.Node.Primaries;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Silo.InProcess;

/// <summary>
/// Owns the <see cref="ShardHost"/> of a shard that has no replicas, as a grain does in a silo. Record writes and disk flushes succeed on
/// the next turn. Not thread-safe.
/// </summary>
internal sealed class InProcessShard : IShardOwner, IFlushable
{
    private Exception? _internalError;

    /// <param name="node">The node, which must not have a copy of the shard yet.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="commands">The commands.</param>
    /// <param name="work">Runs the turns and the long calls, one at a time.</param>
    public InProcessShard(GridNode node, int shard, CommandHost commands, IWorkQueue work)
    {
        ShardCopy copy = node.Copies.GetOrCreate(shard).Copy;
        copy.State = CopyState.Complete;
        copy.Lineage = Guid.NewGuid();
        ShardRecord record = ShardRecord.Fresh(shard, copy.Lineage, Guid.NewGuid()).WithPrimary(copy.Name, 1, [], Guid.NewGuid());
        record = record with { OnDisk = [copy.Name] };
        lock (copy.Gate)
            Host = node.CreatePrimary(copy, copy.TakeOwnership(), record, this, commands, turns: work, workers: work);
    }

    public ShardHost Host { get; }

    IFlushable IShardOwner.Links => this;

    /// <summary>Counts a keyspace's entries, which include its unsaved deletes.</summary>
    public long CountEntries(string keyspace) => Math.Max(
        Host.Copy.Store.Find(keyspace)?.Entries ?? 0,
        Array.Find(Host.Primary.StoreStatuses, status => status.Keyspace == keyspace).UnsavedEntries);

    /// <summary>Rethrows the exception that has ended the shard's only term, if there is one.</summary>
    public void ThrowIfFailed()
    {
        if (_internalError is not null)
            ExceptionDispatchInfo.Throw(_internalError);
    }

    public void BuildIndexes(IReadOnlyDictionary<string, IndexDefinition[]> definitions) => Host.Run(
        static (_, build, _) =>
        {
            while (build.Store.UpdateIndexes(build.definitions, maxEntries: 1024))
            {
            }
        },
        (Host.Copy.Store, definitions));

    public void Tick() => Host.Run(
        static (primary, copy, now) =>
        {
            primary.OnMajorityAnswered(now.MonotonicMs, now);
            primary.Tick(now);
            Persist(primary, copy, now);
        },
        Host.Copy);

    void IPrimaryOutput.Reply(object token, PooledBuffer reply) => ((ReplyToken)token).Complete(reply);

    void IPrimaryOutput.WriteRecord(ShardRecord record) =>
        Host.Post(static (primary, written, now) => primary.OnRecordWritten(RecordOutcome.Written, written, now), record);

    void IPrimaryOutput.Persist() => Host.Post(Persist, Host.Copy);

    void IPrimaryOutput.Append() => Host.Copy.Written = Host.Primary.LogEnd;

    void IShardOwner.OnInternalError(Exception internalError, Instant now) => _internalError = internalError;

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item) => throw NoReplicas();

    bool IShardOwner.TrySendInline(string silo, long attach, PooledBuffer item) => throw NoReplicas();

    void IShardOwner.OnAcknowledging(in Acknowledgement acknowledgement) => throw NoReplicas();

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies) => throw NoReplicas();

    void IPrimaryOutput.RequestSync(long request) => throw NoReplicas();

    void IPrimaryOutput.ReleaseSync() => throw NoReplicas();

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => throw NoReplicas();

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => throw NoReplicas();

    void IPrimaryOutput.CancelSnapshot(long snapshotId) => throw NoReplicas();

    void IPrimaryOutput.StartReplica(string silo, long endedAttach) => throw NoReplicas();

    void IPrimaryOutput.AbandonLink(string silo) => throw NoReplicas();

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details) => throw NoReplicas();

    void IPrimaryOutput.StepDown(string reason)
    {
    }

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details)
    {
    }

    void IShardOwner.OnExecuting(ReplyToken token, in BatchBytes request)
    {
    }

    void IShardOwner.SetIdle(bool isIdle)
    {
    }

    void IShardOwner.OnTermEnded(string reason)
    {
    }

    void IFlushable.Flush()
    {
    }

    private static UnreachableException NoReplicas() => new("An in-process shard has no replicas.");

    private static void Persist(ShardPrimary primary, ShardCopy copy, Instant now)
    {
        copy.Persisted = primary.LogEnd;
        primary.OnPersisted(now);
    }
}
