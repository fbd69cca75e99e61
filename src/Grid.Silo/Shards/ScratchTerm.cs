using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Silo.Shards;

/// <summary>A primary's term on a copy that belongs to no shard. Its one replica is imaginary, and confirms everything at once.</summary>
/// <remarks>Runs on the caller's thread at a fixed time, and has no effect outside the copy. Not thread-safe.</remarks>
internal sealed class ScratchTerm : IShardOwner, IWorkQueue, IFlushable
{
    private const long Attach = 1;

    private static readonly Instant Now = new(1_000_000, 1_000_000);

    private readonly Queue<IThreadPoolWorkItem> _turns = new();
    private readonly ShardHost _host;
    private readonly CopyName _replica;
    private long _batches;

    /// <param name="copy">An empty, complete copy.</param>
    /// <param name="record">Names the copy as primary, and one other member.</param>
    /// <param name="options">The options of real primaries.</param>
    /// <param name="entropy">The source of identifiers.</param>
    public ScratchTerm(ShardCopy copy, ShardRecord record, PrimaryOptions options, IEntropy entropy)
    {
        _replica = record.InSync.Single(member => member != copy.Name);
        ShardScheduling scheduling = new(static () => Now, static () => TimeSpan.Zero, this, this);
        lock (copy.Gate)
            _host = new ShardHost(copy, CreatePrimary, this, new CommandHost(), scheduling);

        ShardPrimary CreatePrimary(IPrimaryOutput output) => new(copy, copy.TakeOwnership(), record, options, entropy, output);
    }

    /// <summary>The request with which the replica attaches.</summary>
    public AttachRequest AttachRequest => new()
    {
        Shard = _host.Copy.Shard,
        Copy = _replica,
        NextCopyId = _replica.CopyId,
        Attach = Attach,
        Capabilities = ReplicaCapabilities.Lz4 | ReplicaCapabilities.DualChannel,
        Complete = true,
        LogEnd = 0,
        Applied = 0,
        History = [],
        Lineage = _host.Copy.Lineage,
        EpochSeen = 0,
    };

    IFlushable IShardOwner.Links => this;

    /// <summary>Starts the primary, and attaches the replica.</summary>
    public void Start(AttachRequest attach)
    {
        _host.Run(static (primary, silos, now) => primary.Start(silos, now), new[] { _host.Copy.Name.Silo, _replica.Silo });
        _host.Run(static (primary, request, now) => primary.OnAttach(request, now), attach);
        _host.Run(static (primary, _, now) => primary.Tick(now), 0);
        RunTurns();
    }

    /// <summary>Executes one operation.</summary>
    /// <returns>Whether it was committed.</returns>
    public bool Execute(OperationKind kind, ReadOnlySpan<byte> value)
    {
        PooledBuffer request = PooledBuffer.Rent(256);
        long number = ++_batches;
        long epoch = _host.Primary.Epoch;
        RequestHeader header = new(
            _host.Copy.Shard, Client: 1, number, epoch, number, TimeoutMs: 1000, WriteDurability.Replicated, Committed: false);
        (header with { SettledBelow = number }).Write(request);
        OperationWriter writer = new(request);
        writer.Write("scratch", new Operation { Number = number, Kind = kind, Key = "key"u8, Value = value });
        RequestHeader.PatchCount(request, writer.Count);
        PendingRequest pending = new();
        _host.Submit(pending, request.HandOver());
        RunTurns();
        if (pending.Task is not { IsCompletedSuccessfully: true, Result: var reply })
            return false;
        bool isCommitted = ReplyHeader.ReadStatus(reply.Span) == BatchStatus.Ok;
        reply.Release();
        return isCommitted;
    }

    /// <summary>Ends the term, which releases its buffers.</summary>
    public void End() => _host.Run(static (primary, _, _) => primary.StepDown("the rehearsal is over"), 0);

    void IWorkQueue.Queue(IThreadPoolWorkItem work) => _turns.Enqueue(work);

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item)
    {
        item.Release();
        _host.NoteSent(silo, attach);
        _turns.Enqueue(new ActionWork(Acknowledge));
    }

    bool IShardOwner.TrySendInline(string silo, long attach, PooledBuffer item)
    {
        ((IPrimaryOutput)this).Send(silo, attach, item);
        return true;
    }

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies) =>
        _turns.Enqueue(new ActionWork(() => _host.Grant(request, _replica)));

    void IPrimaryOutput.WriteRecord(ShardRecord record) =>
        _host.Post(static (primary, written, now) => primary.OnRecordWritten(RecordOutcome.Written, written, now), record);

    void IPrimaryOutput.Reply(object token, PooledBuffer reply) => ((ReplyToken)token).Complete(reply);

    void IShardOwner.OnInternalError(Exception internalError, Instant now) =>
        _turns.Enqueue(new ActionWork(() => throw new InvalidOperationException("The scratch term failed.", internalError)));

    void IPrimaryOutput.StartReplica(string silo, long endedAttach)
    {
    }

    void IPrimaryOutput.AbandonLink(string silo)
    {
    }

    void IPrimaryOutput.RequestSync(long request)
    {
    }

    void IPrimaryOutput.ReleaseSync()
    {
    }

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan)
    {
    }

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member)
    {
    }

    void IPrimaryOutput.CancelSnapshot(long snapshotId)
    {
    }

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details)
    {
    }

    void IPrimaryOutput.StepDown(string reason)
    {
    }

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details)
    {
    }

    void IShardOwner.OnExecuting(ReplyToken token, in BatchBytes request)
    {
    }

    void IShardOwner.OnAcknowledging(in Acknowledgement acknowledgement)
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

    private void Acknowledge()
    {
        long end = _host.Primary.LogEnd;
        _host.Acknowledge(new Acknowledgement(_host.Copy.Shard, _replica, _host.Primary.Epoch, Attach, end, end, Kept: 0));
    }

    /// <summary>The time never advances, so the primary repeats nothing, and the turns come to an end.</summary>
    private void RunTurns()
    {
        while (_turns.TryDequeue(out IThreadPoolWorkItem? turn))
            turn.Execute();
    }
}
