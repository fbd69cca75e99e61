using Grid.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;
using Grid.Tests.Simulation;
using Grid.Tests.Transport;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>A shard host on silo "a". The test runs its turns and workers, and plays its owner and its replica on silo "b".</summary>
internal sealed class HostRig : IShardOwner, IFlushable, IDisposable
{
    private static readonly CopyName Replica = new("b", Guid.NewGuid());

    private readonly List<LeaseRequest> _leaseRequests = [];
    private ShardRecord? _writing;

    public HostRig(int shard = 0, bool starts = true, int replicas = 0, CommandHost? commands = null)
    {
        Copy = new ShardCopy(shard, new CopyName("a", Guid.NewGuid()), new PagePool()) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
        ShardRecord record = ShardRecord.Fresh(shard, PrimaryRig.Lineage, Guid.NewGuid()).WithPrimary(Copy.Name, 1, [], Guid.NewGuid());
        PrimaryOptions options = new() { Replicas = replicas };
        Host = new ShardHost(
            Copy,
            output => new ShardPrimary(Copy, Copy.TakeOwnership(), record, options, new SimRandom(1), output),
            this,
            commands ?? CommandHost.Default,
            new ShardScheduling(() => Now, ReadCpuTime, Turns, Workers));
        if (starts)
            Start(replicas);
    }

    public ShardHost Host { get; }

    public ShardCopy Copy { get; }

    public StepQueue Turns { get; } = new();

    public StepQueue Workers { get; } = new();

    public long NowMs { get; set; } = 1000;

    /// <summary>How far the clock advances whenever it is read, which makes all work seem slow.</summary>
    public int MsPerClockRead { get; set; }

    /// <summary>Whether the time passes while other threads have the CPU.</summary>
    public bool IsPreempted { get; set; }

    /// <summary>How often a call has checked its CPU time.</summary>
    public int CpuTimeReads { get; private set; }

    public Instant Now => new(NowMs += MsPerClockRead, 1_700_000_000_000 + NowMs);

    /// <summary>Whether items can be sent outside a turn.</summary>
    public bool SendsInline { get; set; } = true;

    /// <summary>Whether the link accepts items asynchronously, as a stream does.</summary>
    public bool AcceptsLater { get; set; }

    public int ItemsSent { get; private set; }

    public Acknowledgement LastAcknowledgement { get; private set; }

    public Exception? InternalError { get; private set; }

    public string? EndReason { get; private set; }

    /// <summary>Runs just before each request executes.</summary>
    public Action? Executing { get; set; }

    IFlushable IShardOwner.Links => this;

    public HostCall Submit(params Op[] operations) => Submit(client: 7, operations);

    public HostCall Submit(ulong client, params Op[] operations)
    {
        HostCall call = new();
        PooledBuffer received = Requests.Build(operations, client: client, shard: Copy.Shard);
        Host.Submit(call, BatchBytes.Borrow(received.Span));

        // Like the next read of a connection, so that a batch that waits must have been copied.
        received.WritableSpan.Clear();
        received.Release();
        return call;
    }

    /// <summary>Runs an action while the shard is busy with a step.</summary>
    public void WhileBusy(Action action)
    {
        lock (Copy.Gate)
            action();
    }

    /// <summary>Acknowledges the whole log in a message that arrived at the given time.</summary>
    public void Acknowledge(Instant receivedAt) =>
        Host.Acknowledge(new Acknowledgement(Copy.Shard, Replica, 1, 1, Copy.Log.EndOffset, 0, 0), receivedAt);

    /// <summary>Acknowledges the whole log and grants the requested leases, as the replica.</summary>
    public void Respond()
    {
        Acknowledge(Now);
        LeaseRequest[] requests = [.. _leaseRequests];
        _leaseRequests.Clear();
        foreach (LeaseRequest request in requests)
            Host.Grant(request, Replica);
    }

    public void Dispose() => Copy.Dispose();

    void IFlushable.Flush()
    {
    }

    bool IShardOwner.TrySendInline(string silo, long attach, PooledBuffer item)
    {
        if (SendsInline)
            Send(silo, attach, item);
        return SendsInline;
    }

    public void Send(string silo, long attach, PooledBuffer item)
    {
        ItemsSent++;
        item.Release();
        if (AcceptsLater)
            Host.NoteSentLater(silo, attach);
        else
            Host.NoteSent(silo, attach);
    }

    void IShardOwner.OnExecuting(ReplyToken token, in BatchBytes request) => Executing?.Invoke();

    bool IShardOwner.TrySendLater(Action send) => ScopedSend.TryDefer(send);

    void IShardOwner.OnAcknowledging(in Acknowledgement acknowledgement) => LastAcknowledgement = acknowledgement;

    void IShardOwner.SetIdle(bool isIdle)
    {
    }

    void IShardOwner.OnInternalError(Exception internalError, Instant now) => InternalError = internalError;

    void IShardOwner.OnTermEnded(string reason)
    {
        Assert.Null(EndReason);
        EndReason = reason;
    }

    void IPrimaryOutput.Reply(object token, PooledBuffer reply) => ((ReplyToken)token).Complete(reply);

    void IPrimaryOutput.WriteRecord(ShardRecord record) => _writing = record;

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies) => _leaseRequests.Add(request);

    void IPrimaryOutput.AbandonLink(string silo)
    {
    }

    void IPrimaryOutput.RequestSync(long request) => throw new NotSupportedException();

    void IPrimaryOutput.ReleaseSync() => throw new NotSupportedException();

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => throw new NotSupportedException();

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => throw new NotSupportedException();

    void IPrimaryOutput.CancelSnapshot(long snapshotId) => throw new NotSupportedException();

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details)
    {
    }

    void IPrimaryOutput.StartReplica(string silo, long endedAttach)
    {
    }

    void IPrimaryOutput.StepDown(string reason)
    {
    }

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details)
    {
    }

    private void Start(int replicas)
    {
        Host.Run(static (primary, _, now) => primary.Start(["a", "b"], now), 0);
        Host.Run(static (primary, _, now) => primary.OnMajorityAnswered(long.MaxValue / 2, now), 0);
        if (replicas > 0)
        {
            AttachRequest request = new()
            {
                Shard = Copy.Shard,
                Copy = Replica,
                NextCopyId = Guid.NewGuid(),
                Attach = 1,
                Capabilities = ReplicaCapabilities.DualChannel,
                Complete = true,
                LogEnd = Copy.Log.EndOffset,
                Applied = 0,
                History = [.. Copy.History.Starts],
                Lineage = PrimaryRig.Lineage,
                EpochSeen = 1,
            };
            Host.Run(static (primary, request, now) => Assert.Equal(AttachAnswer.Accepted, primary.OnAttach(request, now)), request);
            Respond();
            Turns.RunAll();
            Host.Run(static (primary, record, now) => primary.OnRecordWritten(RecordOutcome.Written, record, now), _writing!);
            Respond();
        }

        Host.Run(static (primary, _, now) => primary.Tick(now), 0);
        Turns.RunAll();
        Assert.Null(InternalError);
    }

    private TimeSpan ReadCpuTime()
    {
        CpuTimeReads++;
        return TimeSpan.FromMilliseconds(IsPreempted ? 0 : NowMs);
    }
}

/// <summary>A request that was submitted to a host.</summary>
internal sealed class HostCall : ReplyToken
{
    public Answer? Reply { get; private set; }

    public Answer Done => Reply ?? throw new InvalidOperationException("No reply yet.");

    protected override void Answer(PooledBuffer reply)
    {
        Reply = Grid.Core.Tests.Replication.Rigs.Answer.Read(reply.Span);
        reply.ReleaseReceived();
    }
}
